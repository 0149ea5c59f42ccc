package seed

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcdinit/etcdinit/seed/internal/membersdb"
	"github.com/etcdinit/etcdinit/seed/internal/regular"
	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// RemoveRootSpareSegments removes root-owned 0.tmp and 1.tmp files from a WAL directory that belongs to
// another user, and returns the removed paths. If etcd is running on the data, it removes nothing and
// returns an error of kind Busy.
//
// etcd preallocates its next WAL segment under one of these names (wal.filePipeline), and removes the
// file only on a clean shutdown. The file contains no entries. If etcd cannot open the file, it still
// starts, but exits when its current segment is full.
func RemoveRootSpareSegments(dataDir, walDir string) ([]string, error) {
	dirs, err := resolvedLayout(dataDir, walDir)
	if err != nil {
		return nil, err
	}
	if len(rootSpareSegments(os.DirFS(dirs.wal))) == 0 {
		return nil, nil
	}
	removed, err := removeRootSpareSegments(dirs)
	if err != nil {
		return removed, failed("cannot remove root's spare segment from "+dirs.wal, err)
	}
	return removed, nil
}

func removeRootSpareSegments(dirs layout) (removed []string, err error) {
	// The lock that InUse takes lasts until the file is closed, so no etcd can start meanwhile.
	db, err := regular.Open(filepath.Join(dirs.data, dbFile))
	if err == nil {
		defer db.Close()
		if membersdb.InUse(db, lockWait) {
			return nil, &Error{Kind: Busy, Msg: "an etcd runs on " + dirs.data, Err: membersdb.ErrLocked}
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	wal, err := openWALDir(dirs)
	if err != nil {
		return nil, err
	}
	defer wal.Close()
	for _, name := range rootSpareSegments(wal.FS()) {
		if err := wal.Remove(name); err != nil {
			return removed, err
		}
		removed = append(removed, filepath.Join(dirs.wal, name))
	}
	return removed, nil
}

// rootSpareSegments returns the names of root's spare segments, unless the WAL directory is root's too.
func rootSpareSegments(wal fs.FS) (names []string) {
	dir, err := fs.Stat(wal, ".")
	if err != nil || belongsToRoot(dir) {
		return nil
	}
	for _, name := range []string{"0.tmp", "1.tmp"} {
		file, err := fs.Lstat(wal, name)
		if err == nil && file.Mode().IsRegular() && belongsToRoot(file) {
			names = append(names, name)
		}
	}
	return names
}

func belongsToRoot(info fs.FileInfo) bool {
	owner, known := stage.OwnerOf(info)
	return known && owner.UID == 0
}

// openWALDir opens the WAL directory. As root, it follows no link out of the data directory and none in place
// of a wal-dir, because etcd's user may have made that link.
func openWALDir(dirs layout) (*stage.Handle, error) {
	if os.Geteuid() != 0 {
		return stage.OpenHandle(resolve(dirs.wal))
	}
	if dirs.separateWAL {
		return stage.OpenHandle(dirs.wal)
	}
	data, err := stage.OpenHandle(resolve(dirs.data))
	if err != nil {
		return nil, err
	}
	defer data.Close()
	return data.OpenDir(innerWALDir)
}
