package seed

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/etcdinit/etcdinit/seed/internal/membersdb"
)

// damage is a reason why a directory is Broken. lost: votes may be lost with it.
type damage struct {
	reason string
	lost   bool
}

func (d *damage) Error() string { return d.reason }

func broken(format string, args ...any) error { return &damage{fmt.Sprintf(format, args...), false} }

func lost(format string, args ...any) error { return &damage{fmt.Sprintf(format, args...), true} }

// noteDamage makes st Broken if err is damage. It returns any other error.
func (st *State) noteDamage(err error) error {
	d, ok := errors.AsType[*damage](err)
	if !ok {
		return err
	}
	st.Kind = Broken
	st.Reason = d.reason
	st.LogLost = d.lost
	st.Pristine = false
	return nil
}

// readable distinguishes damage from a directory that cannot be read.
func readable(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
		return readError(err)
	}
	return lost("%s", err)
}

func dbError(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, membersdb.ErrLocked) {
		return &Error{Kind: Busy, Msg: "an etcd (or another program) is using this data directory", Err: err}
	}
	return readable(err)
}

func damaged(st *State) error {
	return &Error{Kind: Damaged, Msg: "data directory is not valid: " + st.Reason + "; nothing was changed"}
}
