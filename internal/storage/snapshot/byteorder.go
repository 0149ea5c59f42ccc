package snapshot

import (
	"errors"
	"syscall"
)

// ByteOrderHint is the hint for an error for which HasOtherByteOrder is true.
const ByteOrderHint = "use machines with that byte order, because etcd cannot convert a database"

// HasOtherByteOrder reports whether package seed has refused a snapshot because it comes from an
// architecture with the other byte order. Such a snapshot may be intact.
func HasOtherByteOrder(err error) bool {
	_, fromSystem := errors.AsType[syscall.Errno](err) // ENOTSUP and ENOSYS match errors.ErrUnsupported too.
	return errors.Is(err, errors.ErrUnsupported) && !fromSystem
}
