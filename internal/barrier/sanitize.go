package barrier

import (
	"strings"
	"unicode"
)

func unprintable(r rune) bool { return !unicode.IsPrint(r) }

// clean makes a foreign string safe to show.
func clean(s string) string { return cut(printable(s), maxText) }

func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unprintable(r) {
			return '?'
		}
		return r
	}, s)
}

func cut(s string, limit int) string { return s[:min(len(s), limit)] }

func cleanAll(list []string) []string {
	out := make([]string, 0, min(len(list), MaxMembers))
	for _, s := range list[:min(len(list), MaxMembers)] {
		out = append(out, clean(s))
	}
	return out
}
