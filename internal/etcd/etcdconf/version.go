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

// release is a version of etcd. Its minor is 0 if the version is unknown.
type release struct {
	version      string
	minor, patch int
	patchKnown   bool
}

func parseRelease(version string) release {
	r := release{version: version}
	r.minor, _ = Minor(version)
	if parts := strings.Split(version, "."); len(parts) > 2 {
		patch, err := strconv.Atoi(strings.TrimSuffix(parts[2], strings.TrimLeft(parts[2], digits)))
		r.patch = patch
		r.patchKnown = err == nil
	}
	return r
}

// before reports whether the release is known to be in the table, and older than 3.minor.patch.
func (r release) before(minor, patch int) bool {
	if r.minor == minor {
		return r.patchKnown && r.patch < patch
	}
	return r.inTable() && r.minor < minor
}

func (r release) inTable() bool { return oldestMinor <= r.minor && r.minor <= NewestMinor }

// isTLSVersion reports whether a flag limits the versions of TLS. etcd has these flags since 3.5.8.
func isTLSVersion(flag string) bool { return flag == "tls-min-version" || flag == "tls-max-version" }

// has reports whether the table lists a flag for the release's minor.
func (r release) has(k key) bool {
	if isTLSVersion(k.flag) && r.before(5, 8) {
		return false
	}
	return r.inTable() && k.flagSince <= r.minor && r.minor <= k.flagUntil
}

// lacks reports whether the release is known not to have a flag.
func (r release) lacks(k key) bool { return r.inTable() && !r.has(k) && !r.mayHaveBackport(k) }

// mayHaveBackport reports whether a flag is one of the next minor, and the release is newer than the one
// from which the table was made.
func (r release) mayHaveBackport(k key) bool {
	if k.flagSince != r.minor+1 {
		return false
	}
	if !r.patchKnown {
		return r.minor == 4
	}
	return r.patch > map[int]int{4: 23, 5: 37, 6: 18, 7: 5}[r.minor]
}
