// Package windowstext provides text in the forms in which programs on Windows save it.
package windowstext

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

// Encode returns the text with CRLF and a byte order mark, in one of the encodings.
type Encode func(text string) string

// Each runs a subtest for each encoding.
func Each(t *testing.T, test func(t *testing.T, encode Encode)) {
	t.Helper()
	t.Run("UTF-8", func(t *testing.T) { test(t, marked) })
	t.Run("UTF-16LE", func(t *testing.T) { test(t, wide(binary.LittleEndian)) })
	t.Run("UTF-16BE", func(t *testing.T) { test(t, wide(binary.BigEndian)) })
}

// File writes the encoded text to a temporary file, and returns its path.
func (encode Encode) File(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(encode(text)), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Copy is File for the text in another file.
func (encode Encode) Copy(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return encode.File(t, string(text))
}

func marked(text string) string { return "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") }

func wide(order binary.AppendByteOrder) Encode {
	return func(text string) string {
		var data []byte
		for _, unit := range utf16.Encode([]rune(marked(text))) {
			data = order.AppendUint16(data, unit)
		}
		return string(data)
	}
}
