// Package smallfile reads files that must fit in memory, such as configuration files and certificates.
// If a path mistakenly refers to something large, such as a snapshot or /dev/zero, the read fails
// before it exhausts memory.
package smallfile

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Limit is the size in bytes of the largest file that Read accepts.
const Limit = 4 << 20

// ErrTooLarge is the cause of the error for a file above its limit.
var ErrTooLarge = errors.New("file is too large")

// Read is os.ReadFile for a file of at most Limit bytes.
func Read(path string) ([]byte, error) { return ReadUpTo(path, Limit) }

// ReadUpTo is os.ReadFile for a file of at most limit bytes.
func ReadUpTo(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > limit {
		return nil, &fs.PathError{Op: "read", Path: path, Err: fmt.Errorf("%w: the limit is %d KiB", ErrTooLarge, limit>>10)}
	}
	return data, nil
}

// ReadWithin is ReadUpTo, but gives up when ctx ends. A pipe without a writer, or a mount whose server
// is down, would block for good.
func ReadWithin(ctx context.Context, path string, limit int64) ([]byte, error) {
	var data []byte
	done := make(chan error, 1)
	go func() {
		var err error
		data, err = ReadUpTo(path, limit)
		done <- err
	}()
	select {
	case err := <-done:
		return data, err
	case <-ctx.Done():
		return nil, &fs.PathError{Op: "read", Path: path, Err: fmt.Errorf("no answer: %w", context.Cause(ctx))}
	}
}

// DecodeText removes a byte order mark, and converts UTF-16 with such a mark to UTF-8. Editors and
// shells on Windows save text in both forms. Other data is unchanged.
//
// Do not use it to check a file for etcd or systemd, which cannot read these forms.
func DecodeText(data []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // Invalid UTF-16 is replaced, and is no error.
	return text
}

// ReadText is Read followed by DecodeText.
func ReadText(path string) ([]byte, error) {
	data, err := Read(path)
	return DecodeText(data), err
}

// ReadKeyPair is tls.LoadX509KeyPair for files that ReadText accepts.
func ReadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := ReadText(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadText(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
