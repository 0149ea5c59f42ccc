package encryption

import (
	"context"
	"strings"
	"unicode"

	"github.com/etcdinit/etcdinit/internal/base/smallfile"
)

// keyFileLimit is the size in bytes of the largest key file. A post-quantum recipient takes 2 KiB.
const keyFileLimit = 256 << 10

// privatePrefix begins every private key of age.
const privatePrefix = "AGE-SECRET-KEY-"

// word is what should be one key. Its text may be secret, so a message only names its line.
type word struct {
	text string
	line int
}

// readWords reads a file with keys.
func readWords(ctx context.Context, path string) ([]word, error) {
	data, err := smallfile.ReadWithin(ctx, path, keyFileLimit)
	return splitWords(string(smallfile.DecodeText(data))), err
}

// splitWords drops the comments, and splits the rest at characters that no key contains.
func splitWords(text string) (words []word) {
	separates := func(r rune) bool {
		return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) || strings.ContainsRune(",\"'\x1a", r)
	}
	for i, line := range strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n") {
		line, _, _ = strings.Cut(line, "#")
		for _, field := range strings.FieldsFunc(line, separates) {
			words = append(words, word{field, i + 1})
		}
	}
	return words
}
