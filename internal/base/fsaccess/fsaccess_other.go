//go:build !unix

package fsaccess

import "io/fs"

// writable cannot be checked on this system without writing.
func writable(string, bool) error { return nil }

// trusted cannot be checked on this system.
func trusted(fs.FileInfo, fs.FileInfo) bool { return true }

// ClosedTo cannot be checked on this system.
func ClosedTo(string, int) error { return nil }

// OwnerOf is not known here.
func OwnerOf(string) (uid, gid int, known bool) { return 0, 0, false }
