package agent

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcdinit/etcdinit/internal/access"
	"github.com/etcdinit/etcdinit/internal/exit"
)

// modeOfConfig keeps the permissions of the static configuration file.
func (a *agent) modeOfConfig() os.FileMode {
	if info, err := os.Stat(a.Etcd.File); a.Etcd.File != "" && err == nil {
		return info.Mode().Perm()
	}
	return 0o644
}

// writeFile writes data to path, completely or not at all, whatever the umask is. A symbolic
// link stays a link, and a file that is not regular (/dev/stdout, a pipe) is written to, never
// replaced.
func writeFile(path string, data []byte, mode os.FileMode) error {
	if err := access.Planted(path); err != nil {
		return err
	}
	switch info, err := os.Stat(path); {
	case err == nil && info.IsDir():
		return &os.PathError{Op: "write", Path: path, Err: errors.New("is a directory, but must be a file")}
	case err == nil && !info.Mode().IsRegular():
		return writeInPlace(path, data, 0)
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, "."+filepath.Base(path)+"-*")
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil {
		err = f.Chmod(mode)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// writeInPlace writes to a file without replacing it. With the flag os.O_CREATE it may be new; then
// all users can read it, whatever the umask is.
func writeInPlace(path string, data []byte, flags int) error {
	_, err := os.Stat(path)
	isNew := errors.Is(err, fs.ErrNotExist)
	f, err := os.OpenFile(path, os.O_WRONLY|flags, 0o644)
	if err != nil {
		return err
	}
	if isNew {
		err = f.Chmod(0o644)
	}
	if err == nil {
		_, err = f.Write(data)
	}
	return errors.Join(err, f.Close())
}

// WriteOutput writes a file that all users may read, completely or not at all.
func WriteOutput(path string, data []byte) error { return writeFile(path, data, 0o644) }

// WriteReport writes the JSON report. A termination log is a file that is mounted in place, so
// it is written to, not replaced.
func WriteReport(path string, data []byte) error {
	err := access.Planted(path)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o755)
	}
	if err == nil {
		err = writeInPlace(path, data, os.O_CREATE|os.O_TRUNC)
	}
	if err != nil {
		return &exit.Error{Status: exit.Write, Reason: "report", Msg: "write the report (--report)", Err: err}
	}
	return nil
}
