package snapstore

import (
	"context"
	"slices"
	"strings"
	"unsafe"

	"github.com/dustin/go-humanize"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

const (
	// SupportedFiles is how many files a location may have for a save and a restore to fit into 128 MiB.
	SupportedFiles = 100_000
	// maxEntries is the length at which a listing is given up, because a faulty server may never end it.
	maxEntries = 1_000_000
	// pageEntries is how many entries S3 sends in one response, and how many of a directory are read at once.
	pageEntries = 1000
	// listBudget is how many bytes List keeps of a listing that may turn out to be too long.
	listBudget = 32 << 20
)

// Collector receives the files of a listing in any order, and keeps what it needs of them.
type Collector interface {
	// Reset forgets all files. It is called before each attempt.
	Reset()
	Add(Entry)
}

// list implements Store.List. A listing of more than budget bytes is first only counted, and then read
// again. An endless one thus ends with its error, before the memory does.
func list(ctx context.Context, s Store, budget int) ([]Entry, error) {
	c := &fileCollector{budget: budget}
	if err := s.Scan(ctx, c); err != nil {
		return nil, err
	}
	if c.isOverBudget() {
		// The spare room is for the files that other hosts save meanwhile.
		c = &fileCollector{files: make([]Entry, 0, c.count+pageEntries)}
		if err := s.Scan(ctx, c); err != nil {
			return nil, err
		}
	}
	SortByName(c.files)
	return slices.CompactFunc(c.files, func(a, b Entry) bool { return a.Name == b.Name }), nil
}

// fileCollector keeps all files, or none if they exceed its budget.
type fileCollector struct {
	budget      int // in bytes; 0 is no limit
	files       []Entry
	count, size int
}

func (c *fileCollector) Reset() { *c = fileCollector{budget: c.budget, files: c.files[:0]} }

func (c *fileCollector) Add(file Entry) {
	c.count++
	c.size += int(unsafe.Sizeof(file)) + len(file.Name) + len(file.Version)
	if c.isOverBudget() {
		c.files = nil
		return
	}
	// These strings can be parts of longer ones, such as the path, which would stay in memory with them.
	file.Name = strings.Clone(file.Name)
	file.Version = strings.Clone(file.Version)
	c.files = append(c.files, file)
}

func (c *fileCollector) isOverBudget() bool { return c.budget > 0 && c.size > c.budget }

// tally counts the entries of one attempt to list a location, including those that List leaves out.
type tally struct {
	at             Location
	limit, entries int
}

// add counts one entry, and fails if there are too many.
func (t *tally) add() error {
	t.entries++
	if t.entries <= t.limit {
		return nil
	}
	cause := lengthError("the listing has more than " + humanize.Comma(int64(t.limit)) + " entries")
	e := rejected("list", t.at.String(), cause, shortenHint, "to restore, name one file with its location, which needs no such listing")
	if t.at.IsS3() {
		e.Hints = append(e.Hints, "if the location has fewer objects, the server or a proxy repeats the pages of its listing")
	}
	return e
}

// timeout returns an error if the time has run out in a long listing, and otherwise nil.
func (t *tally) timeout(ctx context.Context) error {
	if !sleep.Expired(ctx) || t.entries < pageEntries {
		return nil
	}
	cause := lengthError("the time ran out after " + humanize.Comma(int64(t.entries)) + " entries")
	return withHints(unavailable("list", t.at.String(), cause), "if the storage is as fast as usual, "+shortenHint)
}

const shortenHint = "move old files out of the location, and limit the snapshots with --keep or --keep-for"

// lengthError is why a listing was given up, although the location was answering.
type lengthError string

func (e lengthError) Error() string { return string(e) }

// IsTooLong reports whether a listing had too many entries. If IsTemporary is true too, they were only too
// many for the time. The location may still accept a new file.
func IsTooLong(err error) bool { return isA[lengthError](err) }
