//go:build !linux

package recovery

import (
	"os"
	"path/filepath"
	"syscall"
)

func diesWithParent() *syscall.SysProcAttr { return nil }

func within(dir *os.File, name string) string { return filepath.Join(dir.Name(), name) }
