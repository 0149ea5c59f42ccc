package thread

import (
	"os"
	"runtime"
	"syscall"
)

// NotFirst runs call on a thread that is not the process's first, and waits for it.
func NotFirst(call func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if syscall.Gettid() != os.Getpid() {
		call()
		return
	}
	// While this goroutine holds the first thread, no other goroutine can run on it.
	done := make(chan struct{})
	go func() {
		defer close(done)
		call()
	}()
	<-done
}
