// Package shell quotes and splits words for a POSIX shell. It quotes a word only if it needs quotes, and can split a
// credential_process without running a shell.
package shell

import (
	"errors"
	"strings"
)

// Word is text as one word of a command line, quoted only if necessary.
func Word(text string) string {
	isPlain := func(r rune) bool {
		return ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') || ('0' <= r && r <= '9') || strings.ContainsRune("_./:=,@%+-", r)
	}
	// zsh replaces the word =NAME with the path of that program.
	if text != "" && text[0] != '=' && strings.TrimFunc(text, isPlain) == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// Split returns the words of a command line. It removes quotes and backslashes, and expands nothing.
func Split(line string) ([]string, error) {
	var words []string
	var word []byte // nil between words
	var quote byte
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '\\' && i+1 < len(line) && canEscape(quote, line[i+1]):
			i++
			word = append(word, line[i])
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
			word = append([]byte{}, word...)
		case quote != 0 || (c != ' ' && c != '\t'):
			word = append(word, c)
		case word != nil:
			words = append(words, string(word))
			word = nil
		}
	}
	if quote != 0 {
		return nil, errors.New("a quote is not closed")
	}
	if word != nil {
		words = append(words, string(word))
	}
	return words, nil
}

// canEscape reports whether a backslash escapes the next character. quote is the open quote, or 0.
func canEscape(quote, next byte) bool {
	switch quote {
	case 0:
		return true
	case '\'':
		return false
	}
	return strings.IndexByte("\"\\$`", next) >= 0
}
