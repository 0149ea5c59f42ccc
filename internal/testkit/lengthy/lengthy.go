// Package lengthy keeps tests out of go test -short.
package lengthy

import "testing"

// Skip skips a test under -short. It is for tests that start etcd, run the compiler, wait for real
// timers or compute for seconds. A package's logic must stay tested without them.
func Skip(tb testing.TB) {
	tb.Helper()
	if testing.Short() {
		tb.Skip("it is too lengthy for -short")
	}
}
