package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/report/stall"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

const (
	// A snapshot is a multiple of sectorSize bytes, followed by their SHA-256 checksum.
	sectorSize = 512
	// chunkSize is how much is hashed and written at a time.
	chunkSize = 256 << 10
	// stallTime is how long a member may send nothing.
	stallTime = time.Minute
	// zstdWindow limits the memory for compressing and for decompressing.
	zstdWindow = 4 << 20
)

// streamError is a failure of the member, as opposed to one of the store.
type streamError struct{ err error }

func (e *streamError) Error() string { return e.err.Error() }

// stream writes the member's snapshot to w, and fails unless its checksum is right. It returns the size
// without compression and encryption. If temp is not nil, the snapshot passes through that copy.
func (r *run) stream(ctx context.Context, from *source, w io.Writer, temp *tempCopy, pace *progress.Pace) (read int64, err error) {
	if len(r.Recipients) > 0 {
		var encrypted io.WriteCloser
		if encrypted, err = r.Recipients.Encrypt(w); err != nil {
			return 0, err
		}
		defer func() {
			if err == nil {
				err = encrypted.Close()
			}
		}()
		w = encrypted
	}
	out, err := compress(w, r.Compression)
	if err != nil {
		return 0, err
	}
	defer func() {
		if closeErr := out.Close(); err == nil { // after a failure it only ends the compressor's goroutines
			err = closeErr
		}
	}()
	request, transfer := stall.Watch(ctx, stallTime)
	defer transfer.Stop()
	in, err := from.client.Snapshot(request)
	if err != nil {
		return 0, &streamError{transfer.Explain(err)}
	}
	in = transfer.Reader(in)
	if temp != nil {
		in = newSpool(temp, in, transfer.Stop)
	}
	defer in.Close()
	err = copyVerified(out, func(p []byte) (int, error) {
		if ctx.Err() != nil { // Reading the temporary copy does not notice that.
			return 0, context.Cause(ctx)
		}
		n, err := fill(in, p)
		read += int64(n)
		if text, due := pace.Text(read, max(read, from.status.DBSize)); due {
			r.showProgress(from, pace, text)
		}
		return n, err
	})
	return read, err
}

// showProgress shows nothing at the start, so that a quick save logs no wait.
func (r *run) showProgress(from *source, pace *progress.Pace, text string) {
	if pace.Elapsed() >= progress.Interval {
		r.OnWait(progress.Wait{For: "the snapshot of " + from.member.Name, Cause: text, Next: time.Second})
	}
}

// fill reads until p is full. Unlike io.ReadFull, it returns the reader's own error.
func fill(r io.Reader, p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var more int
		more, err = r.Read(p[n:])
		n += more
	}
	return n, err
}

// copyVerified copies a snapshot. It holds back the last bytes until they prove to be the
// checksum of all others, so an unfinished copy is never a valid snapshot.
func copyVerified(w io.Writer, read func([]byte) (int, error)) error {
	hash := sha256.New()
	buffer := make([]byte, chunkSize+sha256.Size)
	var size int64
	for held := 0; ; {
		n, readErr := read(buffer[held:])
		held += n
		if body := held - sha256.Size; body > 0 {
			hash.Write(buffer[:body])
			if _, err := w.Write(buffer[:body]); err != nil {
				return err
			}
			size += int64(body)
			held = copy(buffer, buffer[body:held])
		}
		_, copyFailed := errors.AsType[*copyError](readErr)
		switch {
		case readErr == nil:
			continue
		case copyFailed:
			return readErr
		case !errors.Is(readErr, io.EOF):
			return &streamError{fmt.Errorf("the stream broke after %d bytes: %w", size, readErr)}
		case size == 0 || size%sectorSize != 0:
			return &streamError{fmt.Errorf("the stream ended after %d bytes without a checksum", size+int64(held))}
		case !bytes.Equal(hash.Sum(nil), buffer[:held]):
			return &streamError{errors.New("the checksum of the stream is wrong")}
		}
		_, err := w.Write(buffer[:held])
		return err
	}
}

// compress returns a writer whose Close writes the end of the data, and leaves w open.
func compress(w io.Writer, c snapstore.Compression) (io.WriteCloser, error) {
	switch c {
	case snapstore.Gzip:
		return gzip.NewWriter(w), nil
	case snapstore.Zstd:
		return zstd.NewWriter(w, zstd.WithWindowSize(zstdWindow), zstd.WithEncoderConcurrency(2))
	default: // not compressed
		return nopCloser{w}, nil
	}
}

type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }

type countingWriter struct {
	w io.Writer
	n int64
}

func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	return n, err
}
