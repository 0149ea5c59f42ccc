package snapstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/shell"
)

const (
	// An unfinished file is named unfinishedPrefix, a random number, unfinishedSuffix.
	unfinishedPrefix = ".etcdinit-snapshot-"
	unfinishedSuffix = ".tmp"
	// abandonedFile is how long nothing must have been written to an unfinished file before it is
	// deleted. A lock would not do: some network file systems do not share locks between hosts.
	abandonedFile = time.Hour
	// writebackSize is how much is written before the kernel is asked to send it to the disk.
	writebackSize = 8 << 20
)

// directory is a Store in a file system.
type directory struct {
	at         Location
	maxEntries int
	onEntry    func() // called for each entry of a listing
}

func (d directory) Location() Location { return d.at }

// eachEntry calls visit for all entries of the directory, in any order. It keeps only a few in memory.
func (d directory) eachEntry(ctx context.Context, visit func(fs.DirEntry) error) error {
	// The final slash makes the call fail for a pipe, instead of waiting for its writer.
	dir, err := os.Open(d.at.Join(""))
	if err != nil {
		return d.failure("list", d.at.Dir, err)
	}
	defer dir.Close()
	seen := tally{at: d.at, limit: d.maxEntries}
	for {
		entries, err := dir.ReadDir(pageEntries)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return d.failure("list", d.at.Dir, err)
		}
		for _, entry := range entries {
			if seen.entries >= pageEntries && ctx.Err() != nil { // A short listing may finish.
				return cmp.Or(seen.timeout(ctx), context.Cause(ctx))
			}
			if err = seen.add(); err != nil {
				return err
			}
			if err = visit(entry); err != nil {
				return err
			}
			d.onEntry()
		}
	}
}

func (d directory) List(ctx context.Context) ([]Entry, error) { return list(ctx, d, listBudget) }

func (d directory) Scan(ctx context.Context, c Collector) error {
	c.Reset()
	return d.eachEntry(ctx, func(entry fs.DirEntry) error {
		if !isListed(entry.Name()) || entry.IsDir() {
			return nil
		}
		switch info, err := os.Stat(d.at.Join(entry.Name())); {
		case errors.Is(err, fs.ErrNotExist): // pruned just now, or a link to nothing
		case err != nil:
			return d.failure("list", d.at.Dir, err)
		case info.Mode().IsRegular():
			c.Add(entryOf(info))
		}
		return nil
	})
}

func entryOf(info fs.FileInfo) Entry {
	version := fmt.Sprintf("%d-%d", info.Size(), info.ModTime().UnixNano())
	return Entry{Name: info.Name(), Size: info.Size(), Modified: info.ModTime(), Version: version}
}

func (d directory) Stat(_ context.Context, name string) (Entry, error) {
	path := d.at.Join(name)
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist), err == nil && !info.Mode().IsRegular():
		return Entry{}, missing("file", path)
	case err != nil:
		return Entry{}, d.failure("read", path, err)
	default:
		return entryOf(info), nil
	}
}

func (d directory) Open(_ context.Context, file Entry, offset int64) (io.ReadCloser, error) {
	path := d.at.Join(file.Name)
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, changed(path)
	}
	if err != nil {
		return nil, d.failure("read", path, err)
	}
	info, err := f.Stat()
	if err == nil {
		_, err = f.Seek(offset, io.SeekStart)
	}
	if err == nil && entryOf(info).Version == file.Version {
		return f, nil
	}
	_ = f.Close() // nothing was written
	if err != nil {
		return nil, d.failure("read", path, err)
	}
	return nil, changed(path)
}

// Put writes to a hidden file, and renames it when all of it is on the disk.
func (d directory) Put(ctx context.Context, name string, _ int64, write func(io.Writer) error) (err error) {
	f, err := d.createUnfinished()
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = f.Close()
			_ = os.Remove(f.Name()) // RemoveUnfinished gets what is left
		}
	}()
	giveToOwnerOf(d.at.Dir, f)
	path := d.at.Join(name)
	if err = write(&fileWriter{f: f, failure: func(err error) error { return d.failure("write", path, err) }}); err != nil {
		return err
	}
	if err = errors.Join(f.Sync(), f.Close()); err != nil {
		return d.failure("write", path, err)
	}
	if err = context.Cause(ctx); err != nil {
		return err
	}
	if err = os.Rename(f.Name(), path); err == nil {
		err = syncDir(d.at.Dir)
	}
	return d.failure("write", path, err)
}

// createUnfinished creates an empty hidden file with mode 0600.
func (d directory) createUnfinished() (*os.File, error) {
	f, err := os.CreateTemp(d.at.Dir, unfinishedPrefix+"*"+unfinishedSuffix)
	return f, d.failure("write to", d.at.Dir, err)
}

// syncDir makes a rename durable. Some network and FUSE file systems cannot sync a directory, and
// neither can a user who may only write to it.
func syncDir(path string) error {
	dir, err := os.Open(path)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	if err != nil {
		return err
	}
	defer dir.Close()
	if err = dir.Sync(); errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}

// fileWriter keeps the disk busy during the stream, so that the final sync has little to wait for.
type fileWriter struct {
	f                *os.File
	failure          func(error) error
	written, started int64 // bytes in the file, and those whose writeback has been started
}

func (w *fileWriter) Write(p []byte) (int, error) {
	n, err := w.f.Write(p)
	w.written += int64(n)
	if w.written-w.started >= writebackSize {
		startWriteback(w.f, w.started, w.written-w.started)
		w.started = w.written
	}
	return n, w.failure(err)
}

func (w *fileWriter) ReadAt(p []byte, offset int64) (int, error) { return w.f.ReadAt(p, offset) }

func (d directory) Remove(_ context.Context, name string) error {
	path := d.at.Join(name)
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return d.failure("delete", path, err)
	}
	return nil
}

func (d directory) RemoveUnfinished(ctx context.Context) (removed int, err error) {
	var unfinished []fs.DirEntry
	err = d.eachEntry(ctx, func(entry fs.DirEntry) error {
		if strings.HasPrefix(entry.Name(), unfinishedPrefix) && strings.HasSuffix(entry.Name(), unfinishedSuffix) {
			unfinished = append(unfinished, entry)
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	var now time.Time
	for _, name := range unfinished {
		if now.IsZero() {
			now = d.now()
		}
		if info, err := name.Info(); err != nil || !info.Mode().IsRegular() || now.Sub(info.ModTime()) < abandonedFile {
			continue
		}
		if err = d.Remove(ctx, name.Name()); err != nil {
			return removed, err
		}
		removed++
	}
	return removed, nil
}

// now reads the clock of the file system, which may be on another host. If no file can be
// created, as on a full disk, it is the clock of this host.
func (d directory) now() time.Time {
	f, err := d.createUnfinished()
	if err != nil {
		return time.Now()
	}
	info, err := f.Stat()
	_ = f.Close()
	_ = os.Remove(f.Name()) // it is empty
	if err != nil {
		return time.Now()
	}
	return info.ModTime()
}

// failure classifies an error of the file system. It returns nil for nil.
func (d directory) failure(action, path string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ENOTDIR):
		return badSettings(d.at.Dir+" is not a directory", nil, "a location is a directory; etcdinit chooses the names of the files in it")
	case errors.Is(err, fs.ErrNotExist) && path == d.at.Dir:
		return missing("directory", path, missingDirectoryHints(path)...)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return full(path, err)
	case isA[*os.LinkError](err) && errors.Is(err, errors.ErrUnsupported):
		return rejected(action, path, err, "this file system cannot rename files; if it is a mounted bucket, use s3://bucket/prefix instead")
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return denied(action, path, err)
	}
	return unavailable(action, path, err)
}

// missingDirectoryHints says how to get the directory, unless its name shows that a file was meant.
func missingDirectoryHints(path string) []string {
	parent := filepath.Dir(filepath.Clean(path))
	fileEndings := []string{".db", ".snap", ".snapshot", ".bak", ".backup", ".gz", ".zst", ".zip", ".age"}
	if slices.Contains(fileEndings, filepath.Ext(filepath.Clean(path))) {
		return []string{
			"a location is a directory, and etcdinit chooses the names of the files in it: give a directory, such as " + shell.Word(parent),
			"if this is the name of a directory, mount its volume or create it",
		}
	}
	mkdir := "mkdir"
	if _, err := os.Stat(parent); errors.Is(err, fs.ErrNotExist) {
		mkdir = "mkdir -p"
	}
	return []string{
		"if its volume is not mounted, mount it",
		fmt.Sprintf("if it is a new location, create it for the user that runs etcd: %[1]s -m 700 -- %[2]s && chown -- %[3]s %[2]s",
			mkdir, shell.Word(path), serviceUser()),
	}
}

// serviceUser is the likely user of etcd. Root only stands in for it.
func serviceUser() string {
	if id := os.Geteuid(); id > 0 {
		return strconv.Itoa(id)
	}
	return "etcd"
}
