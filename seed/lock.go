package seed

import (
	"errors"

	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// locks are the directories that are locked, in the order data-dir, wal-dir.
type locks []*stage.Lock

// acquire locks a directory; held is false if its file system has no locks.
func (l *locks) acquire(path string) (held bool, err error) {
	lock, held, err := stage.Acquire(path)
	if errors.Is(err, stage.ErrBusy) {
		return false, busyIn(path, stage.ErrBusy)
	}
	if err != nil {
		return false, err
	}
	*l = append(*l, lock)
	return held, nil
}

func (l *locks) acquireAll(paths []string) error {
	for _, path := range paths {
		if _, err := l.acquire(path); err != nil {
			return err
		}
	}
	return nil
}

func (l *locks) release() error {
	var errs []error
	for _, lock := range *l {
		errs = append(errs, lock.Release())
	}
	*l = nil
	return errors.Join(errs...)
}

func busyIn(dir string, cause error) error {
	return &Error{Kind: Busy, Msg: "another etcdinit is working in " + dir, Err: cause}
}

// unlocked checks that no other run works in the directories.
func unlocked(dirs layout) error {
	var held locks
	return errors.Join(held.acquireAll(dirs.existing()), held.release())
}
