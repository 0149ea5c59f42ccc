package fsaccess

import (
	"errors"
	"io/fs"
	"syscall"
)

// CallFailed reports whether err comes from a system call that gave no answer about its file, as with EIO,
// ENOMEM, ESTALE or a missing permission. That a path is missing, or has the wrong type, is an answer.
func CallFailed(err error) bool {
	errno, ok := errors.AsType[syscall.Errno](err)
	wrongType := errno == syscall.EISDIR || errno == syscall.ENOTDIR || errno == syscall.ELOOP
	return ok && !wrongType && !errno.Is(fs.ErrNotExist)
}

// ReadError marks a failed system call as a read of a member's data. Its status and its reason are those
// of a failed write, but it needs other advice.
type ReadError struct{ Err error }

func (e *ReadError) Error() string { return e.Err.Error() }

func (e *ReadError) Unwrap() error { return e.Err }
