package app

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode"

	"go.uber.org/zap/zapcore"
	"golang.org/x/term"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// terminalWidth returns the width of w if a person reads it, or 0. A detached container's terminal has no width.
func (a *app) terminalWidth(w io.Writer) int {
	f, isFile := unfiltered(w).(*os.File)
	if !isFile || a.lookupEnv("TERM") == "dumb" {
		return 0
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return 0
	}
	return width
}

// sentenceCore writes log entries for a person: without a time, and with their fields in the form of an error's
// details. It leaves long lines to the terminal, so that copied text stays intact.
type sentenceCore struct {
	zapcore.LevelEnabler

	out    io.Writer
	redact func(string) string
	fields []zapcore.Field
}

func (c sentenceCore) With(fields []zapcore.Field) zapcore.Core {
	c.fields = slices.Concat(c.fields, fields)
	return c
}

func (c sentenceCore) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if !c.Enabled(entry.Level) {
		return checked
	}
	return checked.AddCore(entry, c)
}

func (sentenceCore) Sync() error { return nil }

func (c sentenceCore) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	var m exit.Message
	var details []string
	for _, f := range slices.Concat(c.fields, fields) {
		given, isMessage := f.Interface.(exit.Message)
		switch {
		case isMessage:
			m = given
		case f.Key == "plugin":
			entry.Message = "plugin " + f.String + ": " + entry.Message
		default:
			details = append(details, c.detail(f, entry.Message))
		}
	}
	m.Msg = c.printable(entry.Message)
	if entry.Level > zapcore.InfoLevel {
		m.Msg = "warning: " + m.Msg
	}
	m.Details = slices.Concat(m.Details, details)
	text := strings.ReplaceAll(m.Text(), "\n\n", "\n")
	_, err := io.WriteString(c.out, c.redact(text))
	return err
}

// detail returns a field as a line of evidence, or "" if the message already has its value as a word.
func (c sentenceCore) detail(f zapcore.Field, message string) string {
	words := strings.FieldsFunc(message, func(r rune) bool { return strings.ContainsRune(" ,()", r) })
	if f.Type == zapcore.StringType && slices.Contains(words, f.String) {
		return ""
	}
	return exit.Detail(strings.ReplaceAll(f.Key, "_", " "), c.printable(fieldText(f)))
}

// printable removes secrets, and the control characters that a file's name or another program may bring.
func (c sentenceCore) printable(text string) string {
	return strings.Join(strings.FieldsFunc(c.redact(text), unicode.IsControl), " ")
}

// fieldText returns the value of a field. A list has no brackets.
func fieldText(f zapcore.Field) string {
	encoded := zapcore.NewMapObjectEncoder()
	f.AddTo(encoded)
	switch value := encoded.Fields[f.Key].(type) {
	case nil:
		return ""
	case []any:
		items := make([]string, len(value))
		for i, item := range value {
			items[i] = fmt.Sprint(item)
		}
		if f.Key == "args" {
			return strings.Join(items, " ")
		}
		return strings.Join(items, ", ")
	default:
		return fmt.Sprint(value)
	}
}
