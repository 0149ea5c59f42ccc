// Package regular opens the files in a data directory. It rejects anything but a regular file before
// opening it, because opening a FIFO blocks until there is a writer, and reading a device may never
// reach EOF.
package regular

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/etcdinit/etcdinit/internal/base/smallfile"
)

// ErrIrregular is the cause of the error for a directory, FIFO, socket or device.
var ErrIrregular = errors.New("not a regular file")

// Check returns an error unless info, which describes path, is that of a regular file.
func Check(path string, info fs.FileInfo) error {
	if info.Mode().IsRegular() {
		return nil
	}
	return &fs.PathError{Op: "open", Path: path, Err: fmt.Errorf("%w (%s)", ErrIrregular, info.Mode())}
}

// Open is os.Open for a regular file. It follows symbolic links, as etcd does.
func Open(path string) (*os.File, error) {
	if _, err := stat(path); err != nil {
		return nil, err
	}
	return os.Open(path)
}

// Read is os.ReadFile for a regular file of at most limit bytes. A larger file is not read.
func Read(path string, limit int64) ([]byte, error) {
	info, err := stat(path)
	if err != nil {
		return nil, err
	}
	if info.Size() > limit {
		return nil, &fs.PathError{Op: "read", Path: path, Err: fmt.Errorf("%w: the limit is %d KiB", smallfile.ErrTooLarge, limit>>10)}
	}
	return smallfile.ReadUpTo(path, limit)
}

func stat(path string) (fs.FileInfo, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	return info, Check(path, info)
}
