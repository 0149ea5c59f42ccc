package etcdconf

import (
	"strconv"
	"strings"
)

// Older compares the minors of two versions. A version that cannot be read is not older.
func Older(here, there string) bool {
	minor, known := Minor(here)
	theirs, ok := Minor(there)
	return known && ok && minor < theirs
}

// NewerThanKnown reports whether a version has a minor above NewestMinor.
func NewerThanKnown(version string) bool {
	minor, _ := Minor(version)
	return minor > NewestMinor
}

// Minor reads the 6 of 3.6.16.
func Minor(version string) (minor int, ok bool) {
	rest, ok := strings.CutPrefix(strings.TrimPrefix(version, "v"), "3.")
	if !ok {
		return 0, false
	}
	text, _, _ := strings.Cut(rest, ".")
	minor, err := strconv.Atoi(text)
	return minor, err == nil
}
