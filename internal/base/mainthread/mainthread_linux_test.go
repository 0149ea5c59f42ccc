package mainthread

import (
	"io"
	"os"
	"runtime"
	"syscall"
	"testing"
)

func init() { runtime.LockOSThread() } //nolint:gochecknoinits // only an init function surely runs on the main thread

func TestMain(m *testing.M) { Reserve(func() { os.Exit(m.Run()) }) }

func TestOnlyCallRunsOnTheMainThread(t *testing.T) {
	for range 100 {
		runtime.GC() // This moves goroutines between threads.
		if syscall.Gettid() == os.Getpid() {
			t.Fatal("the program runs on the main thread")
		}
		var thread int
		err := Call(func() error {
			thread = syscall.Gettid()
			return io.EOF
		})
		if thread != os.Getpid() || err == nil {
			t.Fatalf("the call ran on thread %d and returned %v, want %d and its error", thread, err, os.Getpid())
		}
	}
}
