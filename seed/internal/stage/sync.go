package stage

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// Sync makes the content of files and the entries of directories durable, in the given order.
// It opens them for reading only, and stops at the first error.
func Sync(paths ...string) error {
	for _, path := range paths {
		if err := SyncAll(path); err != nil {
			return err
		}
	}
	return nil
}

// SyncAll is Sync in any order.
func SyncAll(paths ...string) (err error) {
	var all batch
	defer func() { err = errors.Join(err, all.close()) }()
	for _, path := range paths {
		if _, err := all.add(os.Open(path)); err != nil {
			return err
		}
	}
	return all.sync()
}

// SyncParent makes the entry of path in its parent durable, if this user may open the parent.
func SyncParent(path string) error {
	if err := Sync(filepath.Dir(path)); err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil
}

// batch has open files that are synced at the same time. Each sync waits for the disk, and a
// network volume takes milliseconds to answer.
type batch []*os.File

// add keeps a file that was just opened, until close.
func (b *batch) add(f *os.File, err error) (*os.File, error) {
	if err == nil {
		*b = append(*b, f)
	}
	return f, err
}

// sync returns when all syncs have ended, with the error of the first file that has one.
func (b *batch) sync() error {
	if len(*b) == 1 {
		return (*b)[0].Sync()
	}
	errs := make([]error, len(*b))
	var wg sync.WaitGroup
	for i, f := range *b {
		wg.Go(func() { errs[i] = f.Sync() })
	}
	wg.Wait()
	return cmp.Or(errs...)
}

func (b *batch) close() (err error) {
	for _, f := range *b {
		err = errors.Join(err, f.Close())
	}
	return err
}
