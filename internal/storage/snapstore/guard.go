package snapstore

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/stall"
)

const (
	// slowCall is how long a file system may be unresponsive before that is logged.
	slowCall = time.Second
	// cleanupTime is how long a call may take to return after its context has ended.
	cleanupTime = 2 * time.Second
	// guardTick is how often Guard looks at a call that has not returned.
	guardTick = 100 * time.Millisecond
)

// Guard runs call, which uses the file system at path. A system call on a network mount whose server
// is down never returns, and cannot be interrupted. So Guard abandons call when ctx ends, or when it
// reports no progress for o.Timeout. action is a verb for the error, such as "list".
func Guard[T any](
	ctx context.Context, o Options, action, path string, call func(context.Context, *stall.Detector) (T, error),
) (result T, err error) {
	callCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	var progress stall.Detector
	progress.Progress()
	done := make(chan func() (T, error), 1)
	go func() {
		defer func() {
			if bug := recover(); bug != nil { // the caller's goroutine reports it
				done <- func() (T, error) { panic(bug) }
			}
		}()
		value, err := call(callCtx, &progress)
		done <- func() (T, error) { return value, err }
	}()
	ticker := time.NewTicker(guardTick)
	defer ticker.Stop()
	var sinceEnd time.Duration
	for logged := false; ; {
		select {
		case finish := <-done:
			return finish()
		case <-ticker.C:
		}
		idle := progress.Idle()
		if idle >= slowCall && !logged {
			logged = true
			o.log().Warn("waiting for the file system, which does not respond", zap.String("path", path))
		}
		if ctx.Err() != nil {
			sinceEnd += guardTick
		}
		abandon := sinceEnd >= cleanupTime || (sinceEnd > 0 && idle >= cleanupTime)
		switch {
		case abandon && sleep.Canceled(ctx):
			return result, context.Cause(ctx)
		case abandon, o.Timeout > 0 && idle >= o.Timeout:
			cause := &stall.Error{After: idle.Round(guardTick), Err: errors.New("the file system does not respond")}
			return result, withHints(unavailable(action, path, cause), "if this is a network mount, check its server")
		}
	}
}

// guard is Guard for a call that reports no progress.
func guard[T any](ctx context.Context, o Options, action, path string, call func() (T, error)) (T, error) {
	return Guard(ctx, o, action, path, func(context.Context, *stall.Detector) (T, error) { return call() })
}

// guardedDirectory is a directory whose calls go through Guard.
type guardedDirectory struct {
	dir     directory
	options Options
}

func (g guardedDirectory) Location() Location { return g.dir.at }

// guardListing is Guard for a call that lists the directory. Each entry counts as progress.
func guardListing[T any](
	ctx context.Context, g guardedDirectory, action string, call func(context.Context, directory) (T, error),
) (T, error) {
	return Guard(ctx, g.options, action, g.dir.at.Dir, func(ctx context.Context, progress *stall.Detector) (T, error) {
		watched := g.dir
		watched.onEntry = progress.Progress
		return call(ctx, watched)
	})
}

func (g guardedDirectory) List(ctx context.Context) ([]Entry, error) { return list(ctx, g, listBudget) }

func (g guardedDirectory) Scan(ctx context.Context, c Collector) error {
	_, err := guardListing(ctx, g, "list", func(ctx context.Context, d directory) (any, error) { return nil, d.Scan(ctx, c) })
	return err
}

func (g guardedDirectory) Folders(ctx context.Context) ([]Store, error) {
	folders, err := guardListing(ctx, g, "list", func(ctx context.Context, d directory) ([]Store, error) { return d.Folders(ctx) })
	for i, folder := range folders {
		folders[i] = NewStore(folder.Location(), g.options)
	}
	return folders, err
}

func (g guardedDirectory) Stat(ctx context.Context, name string) (Entry, error) {
	return guard(ctx, g.options, "read", g.dir.at.Join(name), func() (Entry, error) { return g.dir.Stat(ctx, name) })
}

func (g guardedDirectory) Open(ctx context.Context, file Entry, offset int64) (io.ReadCloser, error) {
	r, err := guard(ctx, g.options, "read", g.dir.at.Join(file.Name), func() (io.ReadCloser, error) { return g.dir.Open(ctx, file, offset) })
	if f, isFile := r.(*os.File); isFile {
		return GuardFile(ctx, g.options, f), nil
	}
	return r, err
}

func (g guardedDirectory) Put(ctx context.Context, name string, sizeHint int64, write func(io.Writer) error) error {
	_, err := Guard(ctx, g.options, "write", g.dir.at.Join(name), func(ctx context.Context, progress *stall.Detector) (any, error) {
		return nil, g.dir.Put(ctx, name, sizeHint, func(unwatched io.Writer) error {
			w := unwatched.(*fileWriter) //nolint:errcheck // a directory has no other writer
			progress.Pause()             // the source has its own limits
			err := write(watchedWriter{w, progress})
			progress.Progress()
			if err == nil {
				progress.Allow(w.written) // some file systems upload the whole file in the final sync
			}
			return err
		})
	})
	return err
}

func (g guardedDirectory) Remove(ctx context.Context, name string) error {
	_, err := guard(ctx, g.options, "delete", g.dir.at.Join(name), func() (any, error) { return nil, g.dir.Remove(ctx, name) })
	return err
}

func (g guardedDirectory) RemoveUnfinished(ctx context.Context) (int, error) {
	return guardListing(ctx, g, "clean up", func(ctx context.Context, d directory) (int, error) { return d.RemoveUnfinished(ctx) })
}

// watchedWriter runs the clock during each call of the file system.
type watchedWriter struct {
	*fileWriter
	progress *stall.Detector
}

func (w watchedWriter) Write(p []byte) (int, error) {
	w.progress.Progress()
	defer w.progress.Pause()
	return w.fileWriter.Write(p)
}

func (w watchedWriter) ReadAt(p []byte, offset int64) (int, error) {
	w.progress.Progress()
	defer w.progress.Pause()
	return w.fileWriter.ReadAt(p, offset)
}

// File is an open file whose calls go through Guard. An abandoned read may still fill its buffer, so
// the caller must not use the buffer after an error.
type File struct {
	ctx     context.Context // of one stream; io.Reader has no other way to pass it
	options Options
	file    *os.File
	hung    error // of the first call that was abandoned
}

// GuardFile takes over f.
func GuardFile(ctx context.Context, o Options, f *os.File) *File {
	return &File{ctx: ctx, options: o, file: f}
}

// File returns the file itself, to lock it or to share its blocks.
func (f *File) File() *os.File { return f.file }

func (f *File) call(call func() (int, error)) (int, error) {
	if f.hung != nil {
		return 0, f.hung
	}
	type result struct {
		n   int
		err error
	}
	var r result
	r, f.hung = guard(f.ctx, f.options, "read", f.file.Name(), func() (result, error) {
		n, err := call()
		return result{n, err}, nil
	})
	if f.hung != nil {
		return 0, f.hung
	}
	return r.n, r.err
}

func (f *File) Read(p []byte) (int, error) {
	return f.call(func() (int, error) { return f.file.Read(p) })
}

// ReadAt implements io.ReaderAt for one goroutine.
func (f *File) ReadAt(p []byte, offset int64) (int, error) {
	return f.call(func() (int, error) { return f.file.ReadAt(p, offset) })
}

// Close closes the file, unless its file system hangs.
func (f *File) Close() error {
	_, err := f.call(func() (int, error) { return 0, f.file.Close() })
	return err
}
