package setup

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// CheckMemberConfig is for a run that works on this node's member and does not start it. It accepts a
// mistake that etcd tolerates, unless that may be the reason why the data directory has no member.
func CheckMemberConfig(etcd *etcdconf.Config) error {
	if _, err := os.Lstat(filepath.Join(etcd.DataDir, "member")); err == nil {
		return etcd.Objections.RefusalAtLeast(etcdconf.Fatal)
	}
	return etcd.Objections.RefusalAtLeast(etcdconf.Misleading)
}

// Overwrites is the error for an output flag whose path is also the file of another flag.
func Overwrites(flag, path, other string) error {
	return exit.UsageWithHints(fmt.Sprintf("%s %s is the file of %s and would overwrite it", flag, path, other),
		"choose another file for "+flag)
}

// SameFile reports whether two paths name one regular file, or would do so once it exists.
func SameFile(a, b string) bool {
	if a == "" || b == "" {
		return false
	}
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	if errX != nil || errY != nil {
		return SamePath(a, b)
	}
	return os.SameFile(x, y) && x.Mode().IsRegular()
}

// SamePath compares two paths without any access to their files.
func SamePath(a, b string) bool {
	x, errX := filepath.Abs(a)
	y, errY := filepath.Abs(b)
	return a != "" && b != "" && errX == nil && errY == nil && x == y
}
