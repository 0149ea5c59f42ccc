//go:build !linux

package thread

// NotFirst runs call. The thread matters only on Linux.
func NotFirst(call func()) { call() }
