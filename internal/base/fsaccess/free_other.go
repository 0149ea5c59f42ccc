//go:build !linux && !darwin && !freebsd

package fsaccess

// SpaceOf cannot measure a file system on this platform.
func SpaceOf(string) (_ Space, known bool) { return Space{}, false }
