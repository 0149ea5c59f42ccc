//go:build e2e && !linux

package lab

import (
	"errors"
	"os"
	"syscall"
)

func newNamespace(string, map[string]string) (*namespace, error) {
	return nil, errors.New("only Linux has them")
}

func dieWithThread() *syscall.SysProcAttr { return nil }

func openTap(string) (*os.File, error) { return nil, errors.ErrUnsupported }

// Disk is a file system that can lose power. Only Linux has it.
type Disk struct{ Dir string }

// Disk is never called, because New skips the test.
func (*Host) Disk(string) *Disk { return nil }

// PowerCut is never called, because New skips the test.
func (*Disk) PowerCut() bool { return false }
