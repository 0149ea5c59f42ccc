package snapshot

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/storage/encryption"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

const (
	// maxWindow limits the memory that a zstd stream can ask for. zstd uses at most 8 MiB, unless
	// it is given --long or --ultra.
	maxWindow = 32 << 20
	// signatureSize is how many bytes identify a compressed file.
	signatureSize = 4
	// packingHeadSize is how many bytes identify any packing.
	packingHeadSize = max(signatureSize, encryption.HeadSize)
	bufferSize      = 64 << 10
)

// packing is a file format around a snapshot.
type packing string

const (
	unpacked   packing = ""
	packedGzip packing = "gzip"
	packedZstd packing = "zstd"
	packedZip  packing = "zip"
	packedAge  packing = "age"
)

// packingOf recognizes a format by the first bytes of a file. A database begins with zeros.
func packingOf(head []byte) packing {
	switch {
	case len(head) < signatureSize:
		return unpacked
	case bytes.HasPrefix(head, []byte("\x1f\x8b")):
		return packedGzip
	case bytes.HasPrefix(head, []byte("\x28\xb5\x2f\xfd")),
		head[0]&0xf0 == 0x50 && bytes.HasPrefix(head[1:], []byte("\x2a\x4d\x18")): // pzstd begins with a skippable frame
		return packedZstd
	case bytes.HasPrefix(head, []byte(zipEntrySignature)):
		return packedZip
	case encryption.Recognizes(head):
		return packedAge
	}
	return unpacked
}

// unpack returns the snapshot in raw, and its size or -1. An unpacked *snapstore.File is returned as it is,
// so that it can be cloned. unpack takes over raw, and closes it after an error. Unpacking fails once ctx
// has ended, but reading a plain file does not.
func unpack(ctx context.Context, name string, raw io.ReadCloser, size int64, id *encryption.Identity) (io.ReadCloser, int64, error) {
	if f, isFile := raw.(*snapstore.File); isFile {
		head := make([]byte, packingHeadSize)
		if n, _ := f.ReadAt(head, 0); packingOf(head[:n]) == unpacked { // the next read reports an error
			return f, size, nil
		}
	}
	src := &packedSource{ctx: context.WithoutCancel(ctx), raw: raw, sum: sha256.New()}
	in := bufio.NewReaderSize(src, bufferSize)
	head, _ := in.Peek(packingHeadSize) // src repeats its error
	if packingOf(head) == unpacked {
		src.sum = nil
		return struct {
			io.Reader
			io.Closer
		}{in, raw}, size, nil
	}
	if ctx.Err() != nil {
		_ = raw.Close() // it was only read
		return nil, 0, context.Cause(ctx)
	}
	src.ctx = ctx
	u := &unpacker{name: name, packing: packingOf(head), src: src, in: in}
	var err error
	switch u.packing { //nolint:exhaustive // a plain file was returned above
	case packedGzip:
		u.out, err = gzip.NewReader(in)
	case packedZstd:
		var d *zstd.Decoder
		if d, err = zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow)); err == nil {
			u.out = d.IOReadCloser()
		}
	case packedZip:
		u.out, err = openZip(in)
	case packedAge:
		var content io.Reader
		if content, err = id.Decrypt(ctx, name, in); err == nil {
			u.out = io.NopCloser(content)
			inner, _, err := unpack(ctx, name, u, -1, id) // it may be compressed
			if err != nil {
				return nil, 0, err
			}
			return decrypted{inner, u}, -1, nil
		}
		if encryption.IsKeyError(err) || ctx.Err() != nil {
			_ = raw.Close() // it was only read
			return nil, 0, err
		}
	}
	if err != nil {
		_ = raw.Close() // it was only read
		return nil, 0, u.explain(err)
	}
	return u, -1, nil
}

// decrypted is the snapshot in an age file.
type decrypted struct {
	io.ReadCloser
	file *unpacker
}

// FileSum is what sha256sum prints for the encrypted file, once it was read to its end.
func (d decrypted) FileSum() string { return d.file.FileSum() }

// packedSource hashes a packed file, and keeps its error, which is not a fault of the content.
type packedSource struct {
	ctx context.Context // of one stream; io.Reader has no other way to pass it
	raw io.ReadCloser
	sum hash.Hash // nil if it is not needed
	err error
}

func (s *packedSource) Read(p []byte) (n int, err error) {
	if s.err == nil {
		s.err = context.Cause(s.ctx) // A decoder may read much without returning any content.
	}
	if s.err == nil {
		n, s.err = s.raw.Read(p)
	}
	if s.sum != nil {
		_, _ = s.sum.Write(p[:n]) // a hash never fails
	}
	return n, s.err
}

// unpacker is the content of a packed file.
type unpacker struct {
	name    string
	packing packing
	src     *packedSource
	in      *bufio.Reader
	out     io.ReadCloser
}

func (u *unpacker) Read(p []byte) (int, error) {
	if err := context.Cause(u.src.ctx); err != nil { // A few packed bytes may have gigabytes of content.
		return 0, err
	}
	n, err := u.out.Read(p)
	if errors.Is(err, io.EOF) {
		if _, err = io.Copy(io.Discard, u.in); err == nil { // FileSum covers the whole file
			return n, io.EOF
		}
	}
	if err != nil {
		return n, u.explain(err)
	}
	return n, nil
}

// FileSum is what sha256sum prints for the packed file, once it was read to its end.
func (u *unpacker) FileSum() string { return hex.EncodeToString(u.src.sum.Sum(nil)) }

func (u *unpacker) Close() error {
	_ = u.out.Close() // it repeats the error of the last read
	return u.src.raw.Close()
}

// errUnsupported marks an intact file that uses a feature which unpack lacks.
var errUnsupported = errors.New("not supported")

// explain tells a failure of the source from a fault in the file.
func (u *unpacker) explain(err error) error {
	if u.src.err != nil && !errors.Is(u.src.err, io.EOF) {
		return u.src.err
	}
	e := &exit.Error{
		Status: exit.Unusable, Reason: exit.ReasonSnapshotUnusable,
		Msg:     u.name + " cannot be unpacked: the " + string(u.packing) + " data is damaged",
		Details: []string{err.Error()},
	}
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		e.Msg = u.name + " cannot be unpacked: the " + string(u.packing) + " data was cut off"
		e.Details = nil
	case u.packing == packedAge: // age cannot distinguish the two within a chunk
		e.Msg = u.name + " cannot be decrypted: it is damaged or was cut off"
	case errors.Is(err, zstd.ErrWindowSizeExceeded), errors.Is(err, zstd.ErrDecoderSizeExceeded):
		e.Msg = u.name + " cannot be unpacked: its zstd window is larger than 32 MiB"
		e.Details = nil
		e.Hints = []string{"unpack it with zstd -d --long=31, and restore the result"}
	case errors.Is(err, errUnsupported):
		e.Msg = u.name + " cannot be unpacked"
		e.Hints = []string{"extract the snapshot with unzip, and restore that file"}
	}
	return e
}
