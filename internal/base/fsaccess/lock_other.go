//go:build !linux && !darwin

package fsaccess

import "os"

// Idle reports whether a file exists. Locks cannot be checked on this platform.
func Idle(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// TryLock returns true, because files are not locked on this platform.
func TryLock(*os.File) bool { return true }
