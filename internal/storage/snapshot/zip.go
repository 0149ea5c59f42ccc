package snapshot

import (
	"archive/zip"
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"strings"

	"github.com/klauspost/compress/flate"
)

// archive/zip begins at the end of an archive, which a download has not reached yet. This file reads
// the header in front of each entry instead.

const (
	zipEntrySignature      = "PK\x03\x04"
	zipDirectorySignature  = "PK\x01\x02"
	zipDescriptorSignature = "PK\x07\x08"

	zipEncrypted     = 1 << 0
	zipHasDescriptor = 1 << 3 // the checksum and the sizes follow the data
	zip64Extra       = 1
)

// zipHeader is the fixed part of an entry's header.
type zipHeader struct {
	Signature                          [4]byte
	Version, Flags, Method, Time, Date uint16
	CRC, PackedSize, Size              uint32
	NameSize, ExtraSize                uint16
}

// zipEntry reads the content of one entry, and verifies its checksum.
type zipEntry struct {
	header zipHeader
	name   string
	in     *bufio.Reader
	data   io.Reader
	crc    uint32
	end    error
}

// openZip returns the content of the only file in an archive. A second file is an error at its end.
func openZip(in *bufio.Reader) (io.ReadCloser, error) {
	first, err := nextZipFile(in)
	if err != nil {
		return nil, err
	}
	if first == nil {
		return nil, fmt.Errorf("a zip archive without a file is %w", errUnsupported)
	}
	return io.NopCloser(io.MultiReader(first, zipEnd{in})), nil
}

// zipEnd is an empty stream that fails if another file follows.
type zipEnd struct{ in *bufio.Reader }

func (z zipEnd) Read([]byte) (int, error) {
	second, err := nextZipFile(z.in)
	switch {
	case err != nil:
		return 0, err
	case second != nil:
		return 0, fmt.Errorf("a zip archive with more than one file is %w", errUnsupported)
	}
	return 0, io.EOF
}

// nextZipFile skips directories and the metadata that macOS adds. It returns nil after the last file.
func nextZipFile(in *bufio.Reader) (*zipEntry, error) {
	const maxSkipped = 1 << 20
	for {
		switch signature, err := in.Peek(signatureSize); {
		case err != nil:
			return nil, io.ErrUnexpectedEOF
		case string(signature) == zipDirectorySignature:
			return nil, nil
		case string(signature) != zipEntrySignature:
			return nil, zip.ErrFormat
		}
		e, err := readZipHeader(in)
		if err != nil || (!strings.HasSuffix(e.name, "/") && !strings.HasPrefix(e.name, "__MACOSX/")) {
			return e, err
		}
		if n, err := io.Copy(io.Discard, io.LimitReader(e, maxSkipped)); err != nil || n == maxSkipped {
			return e, err
		}
	}
}

func readZipHeader(in *bufio.Reader) (*zipEntry, error) {
	e := &zipEntry{in: in}
	h := &e.header
	if binary.Read(in, binary.LittleEndian, h) != nil {
		return nil, io.ErrUnexpectedEOF
	}
	rest := make([]byte, int(h.NameSize)+int(h.ExtraSize))
	if _, err := io.ReadFull(in, rest); err != nil {
		return nil, io.ErrUnexpectedEOF
	}
	e.name = string(rest[:h.NameSize])
	switch {
	case h.Flags&zipEncrypted != 0:
		return nil, fmt.Errorf("an encrypted zip archive is %w", errUnsupported)
	case h.Method == zip.Deflate:
		e.data = flate.NewReader(in) // it reads no byte too many from an io.ByteReader
	case h.Method != zip.Store:
		return nil, fmt.Errorf("zip compression method %d is %w", h.Method, errUnsupported)
	case h.Flags&zipHasDescriptor != 0:
		e.data = &untilDescriptor{in: in}
	default:
		e.data = io.LimitReader(in, storedSize(h.Size, rest[h.NameSize:]))
	}
	return e, nil
}

// storedSize is the size in the header, unless the extra fields have one of 64 bits.
func storedSize(size uint32, extra []byte) int64 {
	for size == 1<<32-1 && len(extra) >= 12 {
		if binary.LittleEndian.Uint16(extra) == zip64Extra {
			return int64(binary.LittleEndian.Uint64(extra[4:]))
		}
		extra = extra[min(len(extra), 4+int(binary.LittleEndian.Uint16(extra[2:]))):]
	}
	return int64(size)
}

func (e *zipEntry) Read(p []byte) (n int, err error) {
	if e.end != nil {
		return 0, e.end
	}
	n, e.end = e.data.Read(p)
	e.crc = crc32.Update(e.crc, crc32.IEEETable, p[:n])
	if e.end == io.EOF { //nolint:errorlint // a wrapped one is a failure
		e.end = e.finish()
	}
	return n, e.end
}

// finish reads up to the next header. It returns io.EOF if the checksum is right.
func (e *zipEntry) finish() error {
	const short, long = 12, 20 // the checksum, and two sizes of 32 or 64 bits
	next, err := e.in.Peek(signatureSize + long + signatureSize)
	if err != nil { // the directory at the archive's end is longer than that
		return io.ErrUnexpectedEOF
	}
	want := e.header.CRC
	if e.header.Flags&zipHasDescriptor != 0 {
		descriptor := bytes.TrimPrefix(next, []byte(zipDescriptorSignature))
		size := long
		if after := string(descriptor[short:][:signatureSize]); after == zipEntrySignature || after == zipDirectorySignature {
			size = short
		}
		want = binary.LittleEndian.Uint32(descriptor)
		_, _ = e.in.Discard(len(next) - len(descriptor) + size) // it is buffered
	}
	if e.crc != want {
		return zip.ErrChecksum
	}
	return io.EOF
}

// untilDescriptor reads uncompressed data of unknown size. It ends at a descriptor that has the
// number of bytes read so far.
type untilDescriptor struct {
	in   *bufio.Reader
	read uint32 // the lower 32 bits
}

func (u *untilDescriptor) Read(p []byte) (int, error) {
	const sizeAt, sizeEnd = 8, 12
	window, _ := u.in.Peek(u.in.Size()) // it is shorter at the end
	if len(window) < sizeEnd {
		return 0, io.ErrUnexpectedEOF
	}
	if bytes.HasPrefix(window, []byte(zipDescriptorSignature)) && binary.LittleEndian.Uint32(window[sizeAt:]) == u.read {
		return 0, io.EOF
	}
	safe := len(window) - signatureSize // a signature may begin in the last bytes
	if at := bytes.Index(window[1:], []byte(zipDescriptorSignature)); at >= 0 {
		safe = at + 1
	}
	n, err := u.in.Read(p[:min(len(p), safe)])
	u.read += uint32(n)
	return n, err
}
