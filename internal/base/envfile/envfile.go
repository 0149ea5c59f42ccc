// Package envfile parses a file as systemd parses an EnvironmentFile, following systemd.exec(5). Unlike
// in a shell, nothing is expanded, and a # after a value is part of the value. The libraries for .env files
// expand variables and end a value at #, so they cannot be used.
package envfile

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

const (
	blanks   = " \t"
	lineEnds = "\r\n"
)

// maxLines limits the number of variables and warnings.
const maxLines = 10000

// File is the content of an environment file.
type File struct {
	// Variables has the last value of each name.
	Variables map[string]string
	// Warnings are about lines that are probably not read as they were meant. They contain no value,
	// because that may be a secret.
	Warnings []string
}

// Parse reads a file's content. Like systemd, it skips a line that is no assignment, and refuses a
// file that is not UTF-8 text. It also refuses a file with too many lines.
func Parse(data []byte) (File, error) {
	f := File{Variables: make(map[string]string)}
	text, marked := strings.CutPrefix(string(data), "\ufeff")
	if strings.Contains(text, "\x00") {
		return f, errors.New("it is not UTF-8 text")
	}
	if max(strings.Count(text, "\n"), strings.Count(text, "\r")) > maxLines {
		return f, fmt.Errorf("it is too long: the limit is %d lines", maxLines)
	}
	if marked && !strings.ContainsAny(text[:min(len(text), 1)], "#;"+lineEnds) {
		f.Warnings = append(f.Warnings, "line 1 begins with a byte order mark, so systemd ignores that line")
	}
	name := regexp.MustCompile(`^[A-Za-z_]\w*$`)
	s := &scanner{rest: text, line: 1}
	for s.skip(blanks + lineEnds); s.rest != ""; s.skip(blanks + lineEnds) {
		line := s.line
		if s.at("#;") {
			if s.comment() {
				f.Warnings = append(f.Warnings, fmt.Sprintf(
					"line %d is a comment that ends with a backslash, so systemd before 254 ignores the next line too", line))
			}
			continue
		}
		key := strings.TrimRight(s.until("="+lineEnds), blanks)
		if !s.at("=") {
			f.Warnings = append(f.Warnings, fmt.Sprintf("line %d is ignored, because it is not NAME=VALUE", line))
			continue
		}
		s.next()
		value, closed := s.value()
		if s.crlfContinuation != 0 {
			f.Warnings = append(f.Warnings, fmt.Sprintf(
				"line %d has a backslash before CRLF, which systemd may not read as a continuation; use LF", s.crlfContinuation))
		}
		switch {
		case !utf8.ValidString(key) || !utf8.ValidString(value):
			return f, fmt.Errorf("line %d is not UTF-8 text", line)
		case !name.MatchString(key):
			f.Warnings = append(f.Warnings, fmt.Sprintf("line %d is ignored, because the text before = is not a variable's name", line))
			continue
		case !closed:
			f.Warnings = append(f.Warnings, fmt.Sprintf("line %d has a quote that is never closed", line))
		}
		f.Variables[key] = value
	}
	return f, nil
}

// scanner consumes a text byte by byte, and counts its lines.
type scanner struct {
	rest string
	line int
	// crlfContinuation is the first line of the last value that was continued across CRLF, or 0.
	crlfContinuation int
}

func (s *scanner) at(set string) bool { return s.rest != "" && strings.IndexByte(set, s.rest[0]) >= 0 }

// next consumes one byte. It returns "" at the end.
func (s *scanner) next() string {
	c := s.rest[:min(len(s.rest), 1)]
	s.rest = s.rest[len(c):]
	if c == "\n" {
		s.line++
	}
	return c
}

func (s *scanner) skip(set string) {
	for s.at(set) {
		s.next()
	}
}

// until consumes and returns the text before the first byte of set.
func (s *scanner) until(set string) string {
	start := s.rest
	for s.rest != "" && !s.at(set) {
		s.next()
	}
	return start[:len(start)-len(s.rest)]
}

// comment consumes a comment. It reports whether systemd before 254 takes the next line for a part of
// the comment, and whether that line would have had an effect.
func (s *scanner) comment() (hidesNextLine bool) {
	text := s.until(lineEnds)
	backslashes := len(text) - len(strings.TrimRight(text, `\`))
	if backslashes%2 == 0 {
		return false
	}
	// The backslash escapes one byte, so the LF of a CRLF still ends the comment.
	next := *s
	next.next()
	next.skip(blanks)
	return next.rest != "" && !next.at("#;"+lineEnds)
}

// value reads any number of quoted parts, and then the unquoted rest of the line.
func (s *scanner) value() (value string, closed bool) {
	s.crlfContinuation = 0
	var b strings.Builder
	for s.skip(blanks); s.at(`'"`); s.skip(blanks) {
		if s.next() == "'" {
			b.WriteString(s.until("'"))
		} else {
			s.doubleQuoted(&b)
		}
		if s.next() == "" {
			return b.String(), false
		}
	}
	for {
		part := s.until(`\` + lineEnds)
		if !s.at(`\`) {
			return b.String() + strings.TrimRight(part, blanks), true
		}
		s.next()
		b.WriteString(part)
		if !s.continues() {
			b.WriteString(s.next())
		}
	}
}

// doubleQuoted reads up to the closing quote. A backslash escapes only what it escapes in a shell.
func (s *scanner) doubleQuoted(b *strings.Builder) {
	for b.WriteString(s.until(`"\`)); s.at(`\`); b.WriteString(s.until(`"\`)) {
		s.next()
		switch {
		case s.at("\"\\`$"):
			b.WriteString(s.next())
		case s.rest != "" && !s.continues():
			b.WriteString(`\`)
		}
	}
}

// continues consumes the line break after a backslash, if there is one.
func (s *scanner) continues() bool {
	if strings.HasPrefix(s.rest, "\r\n") {
		s.crlfContinuation = cmp.Or(s.crlfContinuation, s.line)
		s.next()
	}
	if !s.at(lineEnds) {
		return false
	}
	s.next()
	return true
}

// Get returns the value of a variable in a list of NAME=VALUE, or "".
func Get(environ []string, name string) string {
	for _, kv := range environ {
		if value, ok := strings.CutPrefix(kv, name+"="); ok {
			return value
		}
	}
	return ""
}
