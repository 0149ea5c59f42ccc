package barrier

import (
	"strings"
	"unicode"
)

func unprintable(r rune) bool { return !unicode.IsPrint(r) }

// sanitize makes a foreign string safe to show.
func sanitize(s string) string { return truncate(printable(s), maxText) }

func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unprintable(r) {
			return '?'
		}
		return r
	}, s)
}

func truncate(s string, limit int) string { return s[:min(len(s), limit)] }

func sanitizeAll(list []string) []string {
	out := make([]string, 0, min(len(list), MaxMembers))
	for _, s := range list[:min(len(list), MaxMembers)] {
		out = append(out, sanitize(s))
	}
	return out
}
