//go:build unix

package launch

import (
	"os/exec"
	"syscall"
)

// cancelAsGroup makes the end of a command's context also kill the command's children.
func cancelAsGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
