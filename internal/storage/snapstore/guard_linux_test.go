package snapstore

import (
	"os"
	"runtime"
	"syscall"
	"testing"
)

func TestGuardKeepsTheFirstThreadFreeForSignals(t *testing.T) {
	// The scheduler chooses the thread, so one call proves nothing.
	for range 300 {
		runtime.GC() // This moves goroutines to other threads.
		thread, err := guard(t.Context(), S3Options{}, "list", "dir", func() (int, error) { return syscall.Gettid(), nil })
		if err != nil {
			t.Fatal(err)
		}
		if thread == os.Getpid() {
			t.Fatal("a call that may hang ran on the first thread")
		}
	}
}
