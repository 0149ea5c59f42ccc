//go:build !unix

package launch

import "os/exec"

// cancelAsGroup does nothing on a system without process groups.
func cancelAsGroup(*exec.Cmd) {}
