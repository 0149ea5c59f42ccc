package run

import (
	"context"
	"errors"
	"time"

	"github.com/etcdinit/etcdinit/internal/pluginexec"
)

// The types are copies and not aliases, so that the internal package stays free to change.

// Grace is how long stdout may stay open after a plugin has exited.
const Grace = 500 * time.Millisecond

// Call is one call of a plugin.
type Call struct {
	Path    string   // absolute
	Env     []string // NAME=value; nothing else is in the environment
	Request []byte
	// Stderr receives each line that the plugin prints to stderr. If it is nil, the lines are dropped.
	Stderr func(line string)
}

// Result is what a plugin did.
type Result struct {
	Stdout   []byte
	Status   int    // the exit status, or -1 if a signal killed the plugin
	LastLine string // the last line on stderr that was not empty
	Took     time.Duration
	// Left names the files that the plugin left in its working directory.
	Left []string
}

// Reason is why a call has no usable output.
type Reason int

// The reasons.
const (
	NotStarted Reason = iota + 1 // the system could not start the plugin
	TimedOut                     // it was killed at the deadline
	Flooded                      // it printed more than plugins.MaxResponse, and was killed
	HeldOpen                     // it exited, but one of its children kept stdout open
	Killed                       // it was killed by another process's signal
)

// Error reports a call without usable output. Its text continues "plugin NAME".
type Error struct {
	Reason Reason
	Msg    string
	Err    error // the cause, or nil
}

func (e *Error) Error() string {
	if e.Err == nil {
		return e.Msg
	}
	return e.Msg + ": " + e.Err.Error()
}

func (e *Error) Unwrap() error { return e.Err }

// Do calls the plugin. The context should have a deadline. An exit status other than 0 is not an
// error. An error is an *Error, or the context's error if the caller canceled the call.
func Do(ctx context.Context, c Call) (Result, error) {
	r, err := pluginexec.Do(ctx, pluginexec.Call{Path: c.Path, Env: c.Env, Request: c.Request, Stderr: c.Stderr})
	return Result{Stdout: r.Stdout, Status: r.Status, LastLine: r.LastLine, Took: r.Took, Left: r.LeftFiles}, convert(err)
}

// Check returns an *Error with the reason NotStarted unless the file may be run as a plugin. It
// must be a regular, executable file of root or this user that other users cannot write.
func Check(path string) error {
	return convert(pluginexec.Check(path))
}

func convert(err error) error {
	if e, ok := errors.AsType[*pluginexec.Error](err); ok {
		return &Error{Reason: Reason(e.Reason), Msg: e.Msg, Err: e.Err}
	}
	return err
}
