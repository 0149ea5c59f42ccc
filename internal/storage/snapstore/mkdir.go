package snapstore

import (
	"errors"
	"os"
)

// MakeDirectory creates the directory of a location if it is missing. With testWrite, it also writes
// and removes a hidden file there.
func MakeDirectory(at Location, testWrite bool) error {
	d := directory{at: at}
	if err := os.MkdirAll(at.Dir, 0o750); err != nil || !testWrite {
		return d.failure("create", at.Dir, err)
	}
	f, err := d.createUnfinished()
	if err != nil {
		return err
	}
	_, err = f.WriteString("etcdinit: a test of this directory\n")
	err = errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name()))
	return d.failure("write to", at.Dir, err)
}
