package diagnosis

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// justBooted explains why a restore from a location waits after the boot of a machine.
func justBooted(f *Facts, _ decision.Outcome) exit.Message {
	others := slices.DeleteFunc(slices.Clone(f.View.Peers), func(p barrier.PeerView) bool { return !p.AwaitsVolume() })
	m := exit.Message{
		Msg:     "another machine has just booted, and its data volume may still be mounted",
		Details: []string{exit.Detail("just booted", names(others))},
		Note:    "The restore begins after --replace-after, or at once where --require-mark finds its file.",
	}
	if f.BootWait > 0 {
		m.Msg = "this machine has just booted, and its data volume may still be mounted"
		m.Details = []string{exit.Detail("the restore begins", f.BootWait.String()+" after the boot")}
		m.Note = "--replace-after sets this time, up to 5m. With --require-mark, a marked volume does not wait."
	}
	return m
}

// justBootedTimeout is the error of a run whose time had run out before that wait began.
func justBootedTimeout(f *Facts, out decision.Outcome) *exit.Error {
	m := justBooted(f, out)
	return &exit.Error{
		Reason: exit.ReasonTimeout, Msg: m.Msg, Details: m.Details, Note: m.Note,
		Hints: []string{"run again, with a longer --timeout if this repeats"},
	}
}

// dataBesideRestore is the refusal to restore a snapshot beside data that may be newer.
func dataBesideRestore(f *Facts, _ decision.Outcome) *exit.Error {
	e := &exit.Error{
		Reason: exit.ReasonDataInSubdirectory, Msg: "the data directory is empty, but a subdirectory contains the data of an etcd",
		Details: []string{f.dataDirDetail(), exit.Detail("data in", strings.Join(f.OtherData, ", "))},
		Note:    "That data may be newer than the snapshot, so nothing is restored.",
		Hints: []string{
			"if that is this member's data, set data-dir to the subdirectory",
			"to restore the snapshot instead, move the subdirectory out of the data directory",
		},
	}
	if parent := filepath.Dir(f.State.DataDir); slices.Contains(f.OtherData, parent) {
		e.Msg = "the data directory is empty, but its parent directory contains the data of an etcd"
		e.Hints = []string{
			"if that is this member's data, set data-dir to " + parent,
			"to restore the snapshot instead, rename " + filepath.Join(parent, "member") + " to member.old",
		}
	}
	return e
}
