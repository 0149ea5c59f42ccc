package seed

import (
	"context"
	"io"

	"github.com/etcdinit/etcdinit/seed/internal/membersdb"
	"github.com/etcdinit/etcdinit/seed/internal/snapfile"
)

// checkPages checks the database of a snapshot that was read to its end. That can take minutes, so it
// keeps calling progress, and fails when ctx ends. The caller must not report that failure as damage.
func checkPages(ctx context.Context, db io.ReaderAt, sum snapfile.Sum, progress func(read, size int64)) (*membersdb.Contents, error) {
	report := withTotal(sum.FileSize, progress)
	return membersdb.CheckIn(readerAtFunc(func(p []byte, offset int64) (int, error) {
		report(sum.FileSize)
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		return db.ReadAt(p, offset)
	}), sum.Size)
}

type readerAtFunc func([]byte, int64) (int, error)

func (f readerAtFunc) ReadAt(p []byte, offset int64) (int, error) { return f(p, offset) }
