package discovery

import (
	"errors"
	"runtime"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// forbidSockets makes socket(2) fail in this thread, with the error of systemd's RestrictAddressFamilies=.
func forbidSockets() error {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_SOCKET, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EAFNOSUPPORT)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return errno
	}
	return nil
}

func TestLocalAddrsWithoutNetlink(t *testing.T) {
	runtime.LockOSThread() // It is never unlocked, so the thread and its filter end with the test.
	if err := forbidSockets(); err != nil {
		t.Skip("no seccomp filter:", err)
	}
	_, err := LocalAddrs("")
	e, ok := errors.AsType[*Error](err)
	if !ok || e.Kind != Retry || !errors.Is(err, unix.EAFNOSUPPORT) {
		t.Fatalf("got %v, want a Retry", err)
	}
	if shown := e.bare().Error(); !strings.Contains(shown, "AF_NETLINK") {
		t.Errorf("the first line of a wait is %q", shown)
	}
}
