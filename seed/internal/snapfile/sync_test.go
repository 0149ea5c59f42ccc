package snapfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"sync/atomic"
	"syscall"
	"testing"
)

// failsOnce is a file of which only the first sync fails, as on Linux after a failed write.
type failsOnce struct {
	io.Writer
	syncs atomic.Int32
}

func (f *failsOnce) Sync() error {
	if f.syncs.Add(1) == 1 {
		return syscall.EIO
	}
	return nil
}

// TestSyncFails: the error of a sync beside the copy is returned, whether or not another one follows.
func TestSyncFails(t *testing.T) {
	part := make([]byte, chunk)
	binary.NativeEndian.PutUint32(part[magicAt:], magic)
	for size, want := range map[int]error{chunk: nil, syncEvery: syscall.EIO, 3 * syncEvery: syscall.EIO} {
		parts := make([]io.Reader, size/chunk)
		for i := range parts {
			parts[i] = bytes.NewReader(part)
		}
		if _, err := Copy(t.Context(), &failsOnce{Writer: io.Discard}, io.MultiReader(parts...), true, nil); !errors.Is(err, want) {
			t.Errorf("%d bytes: %v, want %v", size, err, want)
		}
	}
}
