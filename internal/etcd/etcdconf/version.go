package etcdconf

import "github.com/etcdinit/etcdinit/internal/base/etcdversion"

// release is a version of etcd, with what the table of keys shows about it.
type release struct{ etcdversion.Version }

// tablePatches has, for each minor, the patch from which the table of keys was made.
func tablePatches() map[int]int { return map[int]int{4: 23, 5: 37, 6: 18, 7: 5, 8: 0} }

// isTLSVersion reports whether a flag limits the versions of TLS.
func isTLSVersion(flag string) bool { return flag == "tls-min-version" || flag == "tls-max-version" }

// hasFlag reports whether the table lists a flag for the release's minor.
func (r release) hasFlag(k key) bool {
	if isTLSVersion(k.flag) && r.LacksTLSVersionFlags() {
		return false
	}
	return r.Supported() && k.flagSince <= r.Minor() && r.Minor() <= k.flagUntil
}

// lacks reports whether the release is known not to have a flag.
func (r release) lacks(k key) bool { return r.Supported() && !r.hasFlag(k) && !r.mayHaveBackport(k) }

// mayHaveBackport reports whether a flag is one of the next minor, and the release is newer than the one
// from which the table was made. Only the oldest minor's table is far behind its last release.
func (r release) mayHaveBackport(k key) bool {
	if k.flagSince != r.Minor()+1 {
		return false
	}
	patch, known := r.Patch()
	if !known {
		return r.Minor() == etcdversion.OldestMinor
	}
	return patch > tablePatches()[r.Minor()]
}
