//go:build !linux

package thread

// NotFirst runs call. Only on Linux does it choose the thread.
func NotFirst(call func()) { call() }
