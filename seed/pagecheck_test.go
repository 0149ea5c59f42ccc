package seed_test

import (
	"context"
	"errors"
	"path/filepath"
	"testing"

	"github.com/etcdinit/etcdinit/internal/base/checktrace"
	"github.com/etcdinit/etcdinit/seed"
)

// The context ends at each read of the check in turn. That is never reported as damage, and nothing stays.
func TestPageCheckEndsWithItsContext(t *testing.T) {
	t.Parallel()
	data := seedSnapshotFile(t, nil)
	path := filepath.Join(t.TempDir(), "snapshot.db")
	write(t, path, string(data))
	for name, read := range map[string]func(context.Context, seed.Snapshot) error{
		"Stage": func(ctx context.Context, s seed.Snapshot) error {
			spec := trio(t.TempDir(), "m1")
			_, err := seed.Stage(ctx, spec, s, nop)
			if st := mustInspect(t, spec); err != nil && len(st.Staged)+len(st.Leftovers) > 0 {
				t.Errorf("left behind: %+v", st)
			}
			return err
		},
		"ReadStream": func(ctx context.Context, s seed.Snapshot) error {
			_, err := seed.ReadStream(ctx, s, t.TempDir())
			return err
		},
		"ReadSnapshot": func(ctx context.Context, s seed.Snapshot) error {
			_, err := seed.ReadSnapshot(ctx, path, false, s.Progress)
			return err
		},
	} {
		signal := errors.New("signal")
		interruptAt := func(call int) (calls int, err error) {
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			s := source(data)
			ends := 0
			s.Progress = func(read, size int64) {
				if read == size {
					ends++
				}
			}
			err = read(checktrace.With(ctx, func() {
				calls++
				if calls == call {
					cancel(signal)
				}
			}), s)
			if ends != 1 {
				t.Errorf("%s: Progress reported the end of the stream %d times", name, ends)
			}
			return calls, err
		}
		calls, err := interruptAt(0)
		if err != nil || calls < 2 {
			t.Errorf("%s: %d reports of progress: %v", name, calls, err)
		}
		for call := 1; call <= calls; call++ {
			if _, err := interruptAt(call); !errors.Is(err, signal) || errors.As(err, new(*seed.Error)) {
				t.Errorf("%s, interrupted at report %d of %d: %v", name, call, calls, err)
			}
		}
	}
}
