//go:build !linux && !darwin

package fsaccess

// FreeSpace does not know the free space on this system.
func FreeSpace(string) (free int64, known bool) { return 0, false }
