package membersdb

import (
	"encoding/binary"
	"errors"
	"math/bits"
)

// ErrByteOrder is the error of a database from an architecture with the other byte order. bbolt writes
// its pages as they are in memory, so such a database may be intact, but no etcd here can open it.
// The error also matches errors.ErrUnsupported.
var ErrByteOrder error = byteOrderError{}

type byteOrderError struct{}

func (byteOrderError) Is(target error) bool { return target == errors.ErrUnsupported }

func (byteOrderError) Error() string {
	other := "big-endian, such as s390x"
	if bigEndian := binary.NativeEndian.Uint16([]byte{0, 1}) == 1; bigEndian {
		other = "little-endian, such as amd64"
	}
	return "it has the byte order of another architecture (" + other + ")"
}

// HasOtherByteOrder reports whether page begins like a meta page with the other byte order.
func HasOtherByteOrder(page []byte) bool {
	if len(page) < pageHeader+4 {
		return false
	}
	return binary.NativeEndian.Uint32(page[pageHeader:]) == bits.ReverseBytes32(magic)
}
