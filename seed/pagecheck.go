package seed

import (
	"context"
	"io"

	"github.com/etcdinit/etcdinit/internal/base/checktrace"
	"github.com/etcdinit/etcdinit/internal/base/fsaccess"
	"github.com/etcdinit/etcdinit/seed/internal/membersdb"
)

// checkPages checks the database of a snapshot that was read to its end. That can take minutes, so it
// reports each read, and fails when ctx ends. The caller must not report that failure as damage.
func checkPages(ctx context.Context, db io.ReaderAt, size int64) (*membersdb.Contents, error) {
	report := checktrace.Hook(ctx)
	return membersdb.CheckIn(readerAtFunc(func(p []byte, offset int64) (int, error) {
		report()
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		return db.ReadAt(p, offset)
	}), size)
}

// pageCheckError explains why checkPages has failed for the snapshot with this name.
func pageCheckError(ctx context.Context, name string, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case fsaccess.CallFailed(err):
		return &Error{Kind: Write, Msg: "cannot read the database in " + name, Err: err}
	}
	return invalid("%s cannot be used: the database in it is damaged: %v", name, err)
}

type readerAtFunc func([]byte, int64) (int, error)

func (f readerAtFunc) ReadAt(p []byte, offset int64) (int, error) { return f(p, offset) }
