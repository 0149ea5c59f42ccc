package snapstore

import (
	"strings"
	"unicode"
)

const credentialProcess = "credential_process" //nolint:gosec // This is a name, and not a secret.

// wrappedValue collects a value of an AWS file that may span several lines.
type wrappedValue struct {
	name            string
	indent          int // of the line with the name
	text            strings.Builder
	endsInBackslash bool // text does not include that backslash
}

// newWrappedValue returns nil for a setting that cannot span lines. A key is never wrapped, and may end in a backslash.
func newWrappedValue(name, value string, indent int) *wrappedValue {
	if value == "" || name == keyID || name == secretKey || name == sessionToken {
		return nil
	}
	w := &wrappedValue{name: name, indent: indent}
	w.write(value)
	return w
}

// isContinuedBy reports whether a line belongs to the value. A Windows path may also end in a backslash, so a
// backslash does not consume the next setting or section unless that line is indented further.
func (w *wrappedValue) isContinuedBy(line string, indent int) bool {
	if w == nil {
		return false
	}
	indented := indent > w.indent
	standsAlone := line[0] == '[' || startsWithName(line)
	switch {
	case w.name != credentialProcess:
		return w.endsInBackslash && !standsAlone
	case w.endsInBackslash:
		return indented || !standsAlone
	}
	return indented && !standsAlone
}

// add appends a line, and returns the value so far.
func (w *wrappedValue) add(line string) string {
	if !w.endsInBackslash {
		w.text.WriteByte(' ')
	}
	w.write(strings.TrimFunc(withoutComment(line), isBlank))
	return w.text.String()
}

func (w *wrappedValue) write(text string) {
	text, w.endsInBackslash = strings.CutSuffix(text, `\`)
	w.text.WriteString(text)
}

// startsWithName reports whether a line looks like "name = value", and not like arguments, a path or a URL.
func startsWithName(line string) bool {
	delimiter := strings.IndexAny(line, "=:")
	if delimiter <= 0 {
		return false
	}
	isPathOrURL := strings.HasPrefix(line[delimiter:], `:\`) || strings.HasPrefix(line[delimiter:], "://")
	name := strings.Trim(strings.TrimFunc(line[:delimiter], isBlank), "\"`")
	hasOtherRune := strings.ContainsFunc(name, func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	return !isPathOrURL && !hasOtherRune
}
