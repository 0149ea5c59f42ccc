// Package suggest finds the name that was probably meant by a misspelt one.
package suggest

import (
	"math"
	"strings"
)

// Closest is the name that is at most one letter off, or two for a long name; "" if there is
// none. Underscores and capitals make no difference.
func Closest(given string, names []string) string {
	given = strings.ToLower(strings.ReplaceAll(given, "_", "-"))
	best := ""
	least := 2
	if len(given) >= 10 {
		least = 3
	}
	for _, name := range names {
		if len(name) < 3 || len(given) < 3 {
			continue
		}
		if d := distance(given, name); d < least {
			best = name
			least = d
		}
	}
	return best
}

// Nearest returns the most similar name, however far off it is. A name that contains the given one,
// or is contained in it, comes first.
func Nearest(given string, names []string) string {
	best := ""
	least := math.MaxInt
	for _, name := range names {
		d := distance(given, name)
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

// distance is how many letters must be changed, added, removed, or swapped with the next one.
func distance(a, b string) int {
	before := make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		next := make([]int, len(b)+1)
		next[0] = i + 1
		for j := range len(b) {
			next[j+1] = min(row[j+1]+1, next[j]+1, row[j])
			if a[i] != b[j] {
				next[j+1] = min(row[j+1]+1, next[j]+1, row[j]+1)
				if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
					next[j+1] = min(next[j+1], before[j-1]+1)
				}
			}
		}
		before = row
		row = next
	}
	return row[len(b)]
}
