package recovery

import (
	"fmt"
	"os"
	"syscall"
)

// diesWithParent makes sure that the child ends when this program ends, even if it is killed.
func diesWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}

// within is a path into an open directory: the path of a socket must be short.
func within(dir *os.File, name string) string {
	return fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), name)
}
