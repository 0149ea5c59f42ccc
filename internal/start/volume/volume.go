// Package volume checks --require-mark, which tells a volume that is not mounted from an empty disk.
package volume

import (
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/seed"
)

// Unmarked returns the data directory, or else a separate WAL directory, if its volume lacks the marker
// file. It returns "" if both have that file, or if marker is "".
func Unmarked(etcd *etcdconf.Config, marker string) string {
	for _, dir := range []string{etcd.DataDir, etcd.WALDir} {
		if marker != "" && dir != "" && !seed.OnVolume(dir, marker) {
			return dir
		}
	}
	return ""
}

// Refusal is the error for a directory that Unmarked has returned. mountHint says how to continue after
// the volume is mounted.
func Refusal(dir, marker, mountHint string) *exit.Error {
	return &exit.Error{
		Status: exit.Unsafe, Reason: exit.ReasonNoMark, Msg: "the volume of " + dir + " lacks the file that --require-mark names",
		Details: []string{exit.Detail("--require-mark", marker)}, Note: "Nothing was changed.",
		Hints: []string{mountHint, "if the right volume is mounted and new, create the file on it"},
	}
}
