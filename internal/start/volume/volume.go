// Package volume implements --require-mark, which distinguishes an unmounted volume from an empty disk.
package volume

import (
	"context"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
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

// markerInterval is how often Await looks for the file of --require-mark.
const markerInterval = 250 * time.Millisecond

// Await waits while the data directory is empty and its volume lacks the file of --require-mark.
func Await(ctx context.Context, etcd *etcdconf.Config, marker string, timeout time.Duration, onWait func(progress.Wait)) error {
	if marker == "" {
		return nil
	}
	ctx, cancel := sleep.WithTimeout(ctx, timeout)
	defer cancel()
	for attempt := 1; ; attempt++ {
		dir := Unmarked(etcd, marker)
		if dir == "" {
			return nil
		}
		empty, failedRead := IsEmpty(etcd)
		if !empty && failedRead == nil {
			return nil
		}
		unmarked := Refusal(dir, marker, "check that the volume is mounted")
		wait := progress.Wait{For: "the volume", Attempt: attempt}.Because(exit.Message{Msg: unmarked.Msg})
		onWait(wait.Within(ctx, markerInterval))
		if sleep.For(ctx, markerInterval) == nil {
			continue
		}
		if sleep.Canceled(ctx) {
			return context.Cause(ctx)
		}
		if failedRead != nil {
			return failedRead
		}
		return unmarked
	}
}

// IsEmpty reports whether etcd would find no data. It fails only after a failed read, which leaves
// the answer unknown. A directory that is locked or lacks a permission is left to etcd.
func IsEmpty(etcd *etcdconf.Config) (bool, error) {
	state, err := seed.Inspect(etcd.DataDir, etcd.WALDir)
	if exit.IsFailedRead(err) {
		return false, err
	}
	return err == nil && state.Kind == seed.Empty, nil
}
