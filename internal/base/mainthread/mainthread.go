// Package mainthread keeps a program off its main thread. Linux delivers signals to that thread even
// while it is blocked on a file system whose server is down, and the program would then never see
// SIGTERM.
package mainthread

// calls is nil unless Reserve runs.
var calls chan func() //nolint:gochecknoglobals // a process has one main thread

// Reserve runs program on other threads, and never returns. The main goroutine must call it, after an
// init function has called runtime.LockOSThread.
func Reserve(program func()) {
	calls = make(chan func())
	go program()
	for call := range calls {
		call()
	}
}

// Call runs f on the main thread. In a program that has not reserved it, f runs on any thread.
func Call(f func() error) error {
	if calls == nil {
		return f()
	}
	done := make(chan error)
	calls <- func() { done <- f() }
	return <-done
}
