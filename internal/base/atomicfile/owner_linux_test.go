package atomicfile

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// forbidChown makes fchown fail in this test's thread. The thread stays locked, so it ends with the test.
func forbidChown(t *testing.T) {
	t.Helper()
	runtime.LockOSThread()
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // The number of the system call is at offset 0.
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FCHOWN, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		t.Skip("cannot filter system calls:", err)
	}
	_, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		t.Skip("cannot filter system calls:", errno)
	}
}

func TestRightOwnerNeedsNoChown(t *testing.T) {
	forbidChown(t)
	path := filepath.Join(t.TempDir(), "etcd.yaml")
	own := Owner{UID: os.Geteuid(), GID: os.Getegid()}
	for _, owner := range []Owner{own, {UID: own.UID + 1, GID: own.GID}, {UID: own.UID, GID: own.GID + 1}} {
		if err := WriteOwned(path, nil, 0o600, &owner); (err == nil) != (owner == own) {
			t.Errorf("%v writes a file for %v: %v", own, owner, err)
		}
	}
}
