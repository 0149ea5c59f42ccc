package diagnosis

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/storage/snapshot"
)

func TestWayOutOfUncheckedBackups(t *testing.T) {
	cause := &exit.Error{Msg: "cannot list /backups", Err: errors.New("stale file handle"), Hints: []string{"a", "b", "c"}}
	for want, f := range map[string]*Facts{
		"start it without SNAPSHOT_LOCATION": {Backups: snapshot.Backups{Location: "/backups"}},
		"set SNAPSHOT_LOCATION to a new":     {Backups: snapshot.Backups{Location: "/backups", IsDefault: true}},
		`follow "Start without backups"`:     {Backups: snapshot.Backups{Location: "/backups"}, Pod: true},
	} {
		e := f.UncheckedBackups(cause)
		assert.Contains(t, e.Msg, "stale file handle")
		if assert.Len(t, e.Hints, maxHints) {
			assert.Contains(t, e.Hints[maxHints-1], "if this cluster has never run, "+want)
		}
	}
}

func TestAdviceBesideSnapshotsNamesNoVariableInAPod(t *testing.T) {
	f := &Facts{Backups: snapshot.Backups{Location: "/backups"}, Pod: true}
	hints := strings.Join(emptyBesideSnapshots(f, decision.Outcome{}).Hints, "\n")
	assert.Contains(t, hints, "kubectl etcdinit restore")
	assert.Contains(t, hints, "a new backup location")
	assert.NotContains(t, hints, "SNAPSHOT")
}

func TestManualRestoreInAPodShowsHowToStart(t *testing.T) {
	for name, tt := range map[string]struct {
		pod     bool
		c       barrier.ProbeResult
		offered bool
	}{
		"all pods are empty":  {pod: true, c: waitingAgent(), offered: true},
		"a pod may have data": {pod: true, c: barrier.ProbeResult{Cause: barrier.CauseConnectionRefused}},
		"hosts":               {c: waitingAgent()},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFacts(t, "a", "a", "b", "c")
			f.Pod = tt.pod
			f.sees(probes{"b": waitingAgent(), "c": tt.c})

			w := f.Wait(decision.Outcome{Rule: decision.RuleManualRestore, Peers: f.View.Peers})

			assert.Equal(t, tt.offered, strings.Contains(w.Cause, StartWithoutBackupsHint), w.Cause)
			assert.Equal(t, !tt.pod, strings.Contains(w.Why.Msg, "manual://"), w.Why.Msg)
			assert.Contains(t, w.Cause, "manual://")
		})
	}
}
