package seed

import (
	"io/fs"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOptionalFileWithALastingError(t *testing.T) {
	t.Parallel()
	for errno, stopsMember := range map[syscall.Errno]bool{
		syscall.EIO: false, syscall.EBADMSG: false, syscall.EUCLEAN: false,
		syscall.ENOMEM: true, syscall.ESTALE: true, syscall.EMFILE: true,
	} {
		var l lookups

		err := l.readOptional(func() error { return &fs.PathError{Op: "open", Path: "file", Err: errno} })

		assert.ErrorIs(t, err, errno)
		assert.Equal(t, stopsMember, l.err() != nil, errno.Error())
	}
}
