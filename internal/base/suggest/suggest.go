// Package suggest finds the name that was probably meant by a misspelt one.
package suggest

import (
	"math"
	"strings"
	"unicode/utf8"

	"github.com/hbollon/go-edlib"
)

// Closest returns the name that is at most one edit away, or two for a long name; "" if there is none. An edit
// changes, adds or removes a letter, or swaps two adjacent ones. Underscores and capitals make no difference.
func Closest(given string, names []string) string {
	given = strings.ToLower(strings.ReplaceAll(given, "_", "-"))
	best := ""
	least := 2
	if len(given) >= 10 {
		least = 3
	}
	length := utf8.RuneCountInString(given)
	for _, name := range names {
		if len(name) < 3 || len(given) < 3 {
			continue
		}
		gap := length - utf8.RuneCountInString(name)
		if max(gap, -gap) >= least { // The distance is at least as large, and takes much longer to compute.
			continue
		}
		if d := edlib.OSADamerauLevenshteinDistance(given, name); d < least {
			best = name
			least = d
		}
	}
	return best
}

// maxCompared limits the time that Nearest takes. It is more than the length of any real name.
const maxCompared = 100

// Nearest returns the most similar name, however far off it is. A name that contains the given one,
// or is contained in it, comes first.
func Nearest(given string, names []string) string {
	given = given[:min(len(given), maxCompared)]
	best := ""
	least := math.MaxInt
	for _, name := range names {
		d := edlib.OSADamerauLevenshteinDistance(given, name)
		if d > 2 && !strings.Contains(given, name) && !strings.Contains(name, given) {
			d += 1000
		}
		if d < least {
			best = name
			least = d
		}
	}
	return best
}
