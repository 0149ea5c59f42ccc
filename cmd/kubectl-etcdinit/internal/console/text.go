package console

import (
	"errors"
	"regexp"
	"strings"
)

// WithHints returns an error in etcdinit's format: the cause, and then what to do.
func WithHints(cause string, hints ...string) error {
	if len(hints) == 0 {
		return errors.New(cause)
	}
	return errors.New(cause + "\n\nhint: " + strings.Join(hints, "\nhint: "))
}

// FirstLine returns an error's cause, without its evidence and hints.
func FirstLine(err error) string {
	cause, _, _ := strings.Cut(err.Error(), "\n")
	return cause
}

// Sentence returns an error's cause as a sentence.
func Sentence(err error) string { return Capitalize(FirstLine(err)) + "." }

// Capitalize makes the first letter of an ASCII text upper case.
func Capitalize(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// OneLine removes line breaks and terminal control characters from text that another program has written.
func OneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r <= ' ' || r == 0x7f }), " ")
}

// ShellWord quotes text for a shell, if necessary.
func ShellWord(text string) string {
	if regexp.MustCompile(`^[\w./:@=+-]+$`).MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
