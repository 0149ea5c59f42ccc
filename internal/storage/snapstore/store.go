// Package snapstore stores snapshots in a directory or an S3 bucket. It defines how they are named and
// which of them may be deleted. It never inspects the content of a snapshot. docs/design/backup.md
// describes the stored format.
package snapstore

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"
)

// UnknownSize is the size from Stat for an object that the server sends without a Content-Length, as Google
// does for one with Content-Encoding: gzip.
const UnknownSize = -1

// Entry is a file in a location.
type Entry struct {
	Name     string // without the location
	Size     int64
	Modified time.Time
	// Version changes when the file is replaced. It has no other meaning.
	Version string
}

// Store reads and writes the files of one location. The errors of its methods are of type
// *exit.Error, or the cause of a context that has ended. Their reasons, IsChanged and IsTemporary
// tell them apart.
type Store interface {
	// Location is where the files are.
	Location() Location
	// List returns all files in the order of their names, or an error, never a part. It leaves out
	// subdirectories and names that start with a dot, such as those of unfinished files.
	List(ctx context.Context) ([]Entry, error)
	// Scan passes the files of List to c, and keeps none itself. After an error, c has only a part and may
	// still receive files, so it must not be used.
	Scan(ctx context.Context, c Collector) error
	// Folders returns the stores of the subdirectories, except lost+found and those whose names start
	// with a dot.
	Folders(ctx context.Context) ([]Store, error)
	// Stat returns one file. It needs no permission to list.
	Stat(ctx context.Context, name string) (Entry, error)
	// Open reads the file from offset to its end. It fails if the file is no longer the one that
	// List or Stat returned. A read that breaks or stalls fails, and the caller may open the rest.
	Open(ctx context.Context, file Entry, offset int64) (io.ReadCloser, error)
	// Put stores what write writes. The file appears only if write returns nil, and then all at
	// once. An error of write is returned as it is. sizeHint is the approximate size. The writer of a
	// directory is also an io.ReaderAt, so that write can check the file before it appears.
	Put(ctx context.Context, name string, sizeHint int64, write func(io.Writer) error) error
	// Remove deletes a file. If it is already gone, that is a success.
	Remove(ctx context.Context, name string) error
	// RemoveUnfinished deletes what killed runs of Put left long ago, and returns how many there were.
	RemoveUnfinished(ctx context.Context) (int, error)
}

// NewStore returns the store of a location. It reads no settings and sends no request before the
// first call of a method, so a location that is never needed cannot fail.
func NewStore(at Location, s3 Options) Store {
	if at.IsS3() {
		return newBucket(at, s3)
	}
	return guardedDirectory{directory{at: at, maxEntries: s3.entryLimit(), onEntry: func() {}}, s3}
}

// isListed reports whether List returns a file of this name.
func isListed(name string) bool {
	return name != "" && !strings.HasPrefix(name, ".") && !strings.Contains(name, "/")
}

// SortByName puts files into the order of List.
func SortByName(files []Entry) {
	slices.SortFunc(files, func(a, b Entry) int { return strings.Compare(a.Name, b.Name) })
}

// Find returns the file of this name. files must be in the order of List.
func Find(files []Entry, name string) (Entry, bool) {
	at, found := slices.BinarySearchFunc(files, name, func(f Entry, name string) int { return strings.Compare(f.Name, name) })
	if !found {
		return Entry{}, false
	}
	return files[at], true
}
