package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
	"github.com/etcdinit/etcdinit/seed"
)

// maxSpare is the most that a temporary copy must leave free. etcd's data may be on the same disk.
const maxSpare = 256 << 20

// damageError is a database that a member has sent correctly, but that a restore would refuse.
type damageError struct{ err error }

func (e *damageError) Error() string { return "its database is damaged: " + e.err.Error() }

// checker receives the uncompressed snapshot, and then checks its database. Its own failures never
// fail the save.
type checker struct {
	file    io.ReaderAt // the stored file, or the temporary copy
	temp    *os.File    // nil if there is no copy
	size    int64
	failure error // why the database cannot be checked, or nil
}

// newChecker returns the checker of a snapshot of about size bytes that is stored in w.
func (r *run) newChecker(w io.Writer, size int64) *checker {
	if stored, ok := w.(io.ReaderAt); ok && r.Compression == snapstore.Uncompressed && len(r.Recipients) == 0 {
		return &checker{file: stored}
	}
	c := &checker{failure: errors.New("there is no directory for a temporary copy")}
	for _, dir := range r.TempDirs {
		if c.temp, c.failure = createTemp(dir, size); c.failure == nil {
			c.file = c.temp
			break
		}
	}
	return c
}

// createTemp creates a file without a name, if dir has room for size bytes.
func createTemp(dir string, size int64) (*os.File, error) {
	const mib = 1 << 20
	need := size + min(size, maxSpare)
	if free, known := freeSpace(dir); known && free < need {
		return nil, fmt.Errorf("a temporary copy needs %d MiB, and %s has %d MiB free", (need+mib-1)/mib, dir, free/mib)
	}
	f, err := os.CreateTemp(dir, "etcdinit-snapshot-")
	if err != nil {
		return nil, err
	}
	if err = os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (c *checker) Write(p []byte) (int, error) {
	c.size += int64(len(p))
	if c.temp != nil {
		if _, c.failure = c.temp.Write(p); c.failure != nil {
			c.close() // it frees the space at once
		}
	}
	return len(p), nil
}

// check returns a *damageError, the cause of ctx, or nil. After nil, c.failure says whether it could check.
func (c *checker) check(ctx context.Context) error {
	if c.failure != nil {
		return nil // the snapshot is stored without the check
	}
	damage := seed.CheckSnapshot(readerAtFunc(func(p []byte, offset int64) (n int, err error) {
		if err = context.Cause(ctx); err == nil {
			n, err = c.file.ReadAt(p, offset)
		}
		if err != nil && n < len(p) {
			c.failure = err
		}
		return n, err
	}), c.size)
	if damage != nil && c.failure == nil {
		return &damageError{damage}
	}
	return context.Cause(ctx)
}

func (c *checker) close() {
	if c.temp != nil {
		_ = c.temp.Close() // its content is no longer needed
		c.temp = nil
	}
}

type readerAtFunc func([]byte, int64) (int, error)

func (f readerAtFunc) ReadAt(p []byte, offset int64) (int, error) { return f(p, offset) }
