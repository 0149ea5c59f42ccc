//go:build !linux && !darwin

package backup

// spaceOf cannot measure a file system on this platform.
func spaceOf(string) (_ space, known bool) { return space{}, false }
