package fsaccess

import (
	"io"
	"io/fs"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCallFailed(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]bool{
		syscall.EIO: true, syscall.ENOMEM: true, syscall.ESTALE: true, syscall.EMFILE: true, syscall.EACCES: true,
		syscall.ENOENT: false, syscall.ENOTDIR: false, syscall.EISDIR: false, syscall.ELOOP: false, io.ErrUnexpectedEOF: false,
	} {
		assert.Equal(t, want, CallFailed(&fs.PathError{Op: "read", Path: "db", Err: cause}), cause)
	}
	assert.False(t, CallFailed(nil))
}
