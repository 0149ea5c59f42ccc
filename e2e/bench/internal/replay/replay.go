//go:build e2e && linux

// Package replay repeats the file-system calls of a traced run of init.
package replay

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// Run makes the calls of a script, one per line. Its paths are appended to dir. Syncs that follow each
// other are made at the same time.
func Run(script, dir string) (err error) {
	content, err := os.ReadFile(script)
	if err != nil {
		return err
	}
	r := replayer{dir: dir, open: map[string]*os.File{}}
	defer func() {
		err = errors.Join(err, r.sync())
		for _, f := range r.open {
			err = errors.Join(err, f.Close())
		}
	}()
	for lines := bufio.NewScanner(bytes.NewReader(content)); lines.Scan(); {
		if err := r.call(strings.Split(lines.Text(), "\t")); err != nil {
			return fmt.Errorf("%s: %w", lines.Text(), err)
		}
	}
	return nil
}

type replayer struct {
	dir  string
	open map[string]*os.File
	due  []*os.File // to be synced before the next other call
}

func (r *replayer) sync() error {
	errs := make([]error, len(r.due))
	var wg sync.WaitGroup
	for i, f := range r.due {
		if i < len(r.due)-1 {
			wg.Go(func() { errs[i] = f.Sync() })
		} else {
			errs[i] = f.Sync()
		}
	}
	wg.Wait()
	r.due = nil
	return errors.Join(errs...)
}

// call makes one call: its name, a path, and its other arguments.
func (r *replayer) call(words []string) error {
	path := r.dir + words[1]
	number := func(i int) int64 {
		n, err := strconv.ParseInt(words[i], 10, 64)
		if err != nil {
			return 0
		}
		return n
	}
	if words[0] != "sync" {
		if err := r.sync(); err != nil {
			return err
		}
	}
	switch words[0] {
	case "mkdir":
		return os.Mkdir(path, 0o700)
	case "unlink":
		return os.Remove(path)
	case "rename":
		for name, f := range r.open { // open files stay valid after a rename, names do not
			if name == path || strings.HasPrefix(name, path+"/") {
				if err := f.Close(); err != nil {
					return err
				}
				delete(r.open, name)
			}
		}
		return os.Rename(path, r.dir+words[2])
	}
	f, err := r.file(path)
	if err != nil {
		return err
	}
	switch words[0] {
	case "create":
		return nil
	case "write":
		_, err = f.WriteAt(bytes.Repeat([]byte{0xe7}, int(number(3))), number(2))
	case "truncate":
		err = f.Truncate(number(2))
	case "fallocate":
		err = unix.Fallocate(int(f.Fd()), 0, number(2), number(3))
	case "sync":
		r.due = append(r.due, f)
	default:
		err = errors.New("no such call")
	}
	return err
}

// file opens a path once: a directory for reading, a file for writing.
func (r *replayer) file(path string) (*os.File, error) {
	if f := r.open[path]; f != nil {
		return f, nil
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if errors.Is(err, unix.EISDIR) {
		f, err = os.Open(path)
	}
	if err == nil {
		r.open[path] = f
	}
	return f, err
}
