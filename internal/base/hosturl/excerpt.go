package hosturl

import (
	"regexp"
	"strings"
)

// Excerpt returns the part of a possibly invalid URL that a message can quote. It omits the user,
// the password and the parameters, even if the parameters follow the wrong separator.
func Excerpt(raw string) string {
	end := strings.IndexAny(raw, "?#&;= \t\r\n") + 1
	if end == 0 {
		end = len(raw)
	}
	if strings.Contains(raw[end:], "@") { // The separator may be part of a password.
		return ExcerptName(raw)
	}
	text := raw[:end]
	if at := strings.LastIndex(text, "@"); at >= 0 {
		text = regexp.MustCompile(`^[\w+.-]*://`).FindString(text) + "…" + text[at:]
	}
	if end < len(raw) {
		text += "…"
	}
	return text
}

// ExcerptName returns text up to and including the first character that cannot be part of a name.
// If that character is a mistyped separator, a secret may follow it.
func ExcerptName(text string) string {
	name := regexp.MustCompile(`(?s)^[\w.-]*.?`).FindString(text)
	if name == text {
		return text
	}
	return name + "…"
}
