package exit

import (
	"errors"

	"github.com/etcdinit/etcdinit/internal/base/fsaccess"
	"github.com/etcdinit/etcdinit/seed"
)

// IsSeed reports whether err is a *seed.Error of the given kind.
func IsSeed(err error, kind seed.ErrorKind) bool {
	e, ok := errors.AsType[*seed.Error](err)
	return ok && e.Kind == kind
}

// IsFailedRead reports whether a system call has failed while a member's data was read, for another
// reason than a missing permission. Nothing is known about the data then.
func IsFailedRead(err error) bool {
	_, ok := errors.AsType[*fsaccess.ReadError](err)
	return ok
}

// describeFailedRead is the message for an error of which IsFailedRead is true.
func describeFailedRead(e *seed.Error) Message {
	return Message{
		Msg: e.Msg, Details: []string{Detail("error", e.Err.Error())},
		Note: "This does not show that the data is damaged.",
		Hints: []string{
			"try again, because the error may be temporary",
			"if it repeats, check the mount, the free memory and the kernel's log",
			`if the disk has failed for good, see "Status 31" in docs/troubleshooting.md`,
		},
	}
}
