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

// Call describes one invocation of a plugin.
type Call struct {
	Path    string   // absolute
	Env     []string // the entire environment, as NAME=value entries
	Request []byte
	// Stderr receives each line that the plugin prints to stderr. If it is nil, the lines are dropped.
	Stderr func(line string)
}

// Result describes the outcome of a call.
type Result struct {
	Stdout   []byte
	Status   int    // the exit status, or -1 if a signal killed the plugin
	LastLine string // the last non-empty line on stderr
	Took     time.Duration
	// Left lists the files that the plugin left in its working directory.
	Left []string
}

// Reason identifies why a call produced no usable output.
type Reason int

// The reasons why a call can fail.
const (
	NotStarted Reason = iota + 1 // the system could not start the plugin
	TimedOut                     // it was killed at the deadline
	Flooded                      // it printed more than plugins.MaxResponse, and was killed
	HeldOpen                     // it exited, but one of its children kept stdout open
	Killed                       // it was killed by another process's signal
)

// Error describes a call that produced no usable output. Its message is worded to follow "plugin NAME".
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

// Do calls the plugin. The context should have a deadline. A non-zero exit status is not an error. The
// returned error is an *Error, or the context's error if the caller canceled the call.
func Do(ctx context.Context, c Call) (Result, error) {
	r, err := pluginexec.Do(ctx, pluginexec.Call{Path: c.Path, Env: c.Env, Request: c.Request, Stderr: c.Stderr})
	return Result{Stdout: r.Stdout, Status: r.Status, LastLine: r.LastLine, Took: r.Took, Left: r.LeftFiles}, convert(err)
}

// Check returns an *Error with reason NotStarted if the file must not be run as a plugin. A plugin must
// be a regular, executable file that is owned by root or the current user and is not writable by other
// users.
func Check(path string) error {
	return convert(pluginexec.Check(path))
}

func convert(err error) error {
	if e, ok := errors.AsType[*pluginexec.Error](err); ok {
		return &Error{Reason: Reason(e.Reason), Msg: e.Msg, Err: e.Err}
	}
	return err
}
