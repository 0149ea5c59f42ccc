//go:build !linux && !darwin

package backup

// freeSpace does not know the free space on this system.
func freeSpace(string) (free int64, known bool) { return 0, false }
