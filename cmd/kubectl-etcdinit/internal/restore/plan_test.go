package restore

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/task"
)

func TestPlanRestore(t *testing.T) {
	t.Parallel()
	now := time.Now().Truncate(time.Second)
	ago := func(d time.Duration) string { return now.Add(-d).UTC().Format(time.RFC3339) }
	older := output.SnapshotFile{Name: "older.db", Path: "/b/older.db", ClusterID: "b0", Time: now.Add(-2 * time.Hour)}
	chosen := output.SnapshotFile{Name: "chosen.db", Path: "/b/chosen.db", ClusterID: "b1", Time: now.Add(-time.Hour)}
	empty, unread, inUse := output.Disk{Kind: output.DiskEmpty}, output.Disk{Pod: "unread"}, output.Disk{Kind: output.DiskInUse}
	valid, damaged := output.Disk{Pod: "valid", Kind: output.DiskValid, ClusterID: "c1"}, output.Disk{Pod: "damaged", Kind: output.DiskDamaged}
	committedTo := func(source string) output.Disk {
		d := output.Disk{Pod: "committed", Kind: output.DiskValid, ClusterID: "c1", Rebirth: "/new", Commit: &output.Origin{Source: source}}
		d.Commit.Rebirth.Of.ClusterID = "c0"
		return d
	}
	halfSwapped := output.Disk{Pod: "committed", Kind: output.DiskValid, ClusterID: "c0", Rebirth: "/new"}
	toEmpty := podspec.Task{Container: podspec.RestoreContainer, Snapshot: chosen.Path}
	request := func(age time.Duration) podspec.Task {
		return podspec.Task{Container: podspec.RestoreContainer, Snapshot: chosen.Path, OldCluster: "c1", RequestedAt: ago(age)}
	}
	ofOlder := podspec.Task{Container: podspec.RestoreContainer, Snapshot: older.Path, OldCluster: "c1"}
	type facts = restoreFacts
	for name, test := range map[string]struct {
		facts facts
		// cluster is the one that is discarded, typed is the name that must be typed, and says is in the question or the refusal.
		cluster, typed, says string
		isRefused, reuses    bool
	}{
		"all empty":          {facts: facts{disks: []output.Disk{empty, empty}}, says: "to empty volumes"},
		"empty or unread":    {facts: facts{disks: []output.Disk{empty, unread}}, says: "An intact volume may have writes"},
		"one has data":       {facts: facts{disks: []output.Disk{empty, valid}}, cluster: "c1", says: "each volume keeps its old data"},
		"a given cluster":    {facts: facts{disks: []output.Disk{unread, valid}, givenCluster: "d1"}, cluster: "d1"},
		"given, all unread":  {facts: facts{disks: []output.Disk{unread, unread}, givenCluster: "d1"}, cluster: "d1"},
		"a running cluster":  {facts: facts{disks: []output.Disk{valid, inUse}, runningCluster: "d1"}, cluster: "d1"},
		"only the snapshots": {facts: facts{disks: []output.Disk{damaged, empty}}, cluster: "b1"},
		"an unknown cluster": {
			facts:     facts{disks: []output.Disk{damaged}, files: output.Listing{OtherFiles: []output.SnapshotFile{chosen}}},
			isRefused: true, says: "--cluster-id",
		},

		"serving":              {facts: facts{disks: []output.Disk{inUse, valid, empty}, hasQuorum: true}, cluster: "c1"},
		"serving, one damaged": {facts: facts{disks: []output.Disk{inUse, damaged}, hasQuorum: true}, isRefused: true, says: "replace damaged"},
		"serving, one foreign": {
			facts: facts{disks: []output.Disk{inUse, valid}, hasQuorum: true, runningCluster: "d1"}, isRefused: true, says: "replace valid",
		},
		"serving, same cluster": {facts: facts{disks: []output.Disk{inUse, valid}, hasQuorum: true, runningCluster: "c1"}, cluster: "c1"},
		"serving, unfinished": {
			facts:   facts{disks: []output.Disk{inUse, unread}, hasQuorum: true, unfinished: request(time.Minute)},
			cluster: "c1", reuses: true, says: "has kept serving",
		},
		"serving, one committed": {
			facts:     facts{disks: []output.Disk{inUse, committedTo(chosen.Path)}, hasQuorum: true, unfinished: request(0)},
			isRefused: true, says: "cancel, and then replace committed",
		},

		"committed":             {facts: facts{disks: []output.Disk{valid, committedTo(chosen.Path)}}, cluster: "c0", typed: "committed"},
		"committed, mid-swap":   {facts: facts{disks: []output.Disk{valid, halfSwapped}}, cluster: "c0", typed: "committed"},
		"committed to another":  {facts: facts{disks: []output.Disk{committedTo(older.Path)}}, isRefused: true, says: "restore older.db"},
		"committed to a pruned": {facts: facts{disks: []output.Disk{committedTo("/b/gone.db")}}, cluster: "c0", typed: "committed"},
		"committed, requested":  {facts: facts{disks: []output.Disk{halfSwapped}, unfinished: request(time.Minute)}, cluster: "c1", reuses: true},
		"committed, expiring": {
			facts: facts{disks: []output.Disk{halfSwapped}, unfinished: request(requestReuseLimit)}, cluster: "c1", typed: "committed",
			says: "run cancel and, if there is still no quorum, recover",
		},

		"unfinished, now empty":   {facts: facts{disks: []output.Disk{empty, empty}, unfinished: request(0)}},
		"unfinished, now written": {facts: facts{disks: []output.Disk{valid, empty}, unfinished: toEmpty, givenCluster: "c1"}},
		"unfinished, same ID":     {facts: facts{disks: []output.Disk{valid}, unfinished: request(time.Hour), givenCluster: "c1"}, cluster: "c1"},
		"unfinished, other ID":    {facts: facts{disks: []output.Disk{valid}, unfinished: request(0), givenCluster: "d1"}, isRefused: true},
		"another snapshot":        {facts: facts{disks: []output.Disk{unread}, unfinished: ofOlder}, isRefused: true, says: "snapshot, older.db"},
		"another snapshot, empty": {facts: facts{disks: []output.Disk{empty}, unfinished: ofOlder}},

		"the same again": {
			facts: facts{disks: []output.Disk{valid}, previous: toEmpty}, cluster: "c1", typed: "etcd", says: "previous restore",
		},
		"again, after a cancel": {facts: facts{disks: []output.Disk{valid}, previous: request(0)}, cluster: "c1"},
		"again, to empty":       {facts: facts{disks: []output.Disk{empty}, previous: request(0)}},
		"again, unfinished":     {facts: facts{disks: []output.Disk{valid}, previous: toEmpty, unfinished: request(time.Hour)}, cluster: "c1"},
		"after another":         {facts: facts{disks: []output.Disk{valid}, previous: podspec.Task{Snapshot: older.Path}}, cluster: "c1"},
	} {
		f := &test.facts
		f.statefulSet, f.snapshot, f.now = "etcd", chosen, now
		f.commandLine = func(words ...string) string { return strings.Join(words, " ") }
		if f.files.OtherFiles == nil {
			f.files.Snapshots = []output.SnapshotFile{older, chosen}
		}
		planned, q, err := planRestore(f)
		if test.isRefused {
			assert.ErrorContains(t, err, test.says, name)
			continue
		}
		require.NoError(t, err, name)
		want := podspec.Task{Container: podspec.RestoreContainer, Snapshot: chosen.Path, OldCluster: test.cluster}
		if test.reuses {
			want.RequestedAt = f.unfinished.RequestedAt
		} else if test.cluster != "" {
			want.RequestedAt = ago(0)
		}
		assert.Equal(t, want, planned, name)
		assert.Equal(t, test.typed, q.Name, name)
		assert.Contains(t, strings.Join(append(q.Warnings, q.Action, q.Loss), " "), test.says, name)
		assert.NotContains(t, strings.Join(q.Warnings, " "), "newer snapshot", name)
	}
}

func TestNeedsConfirmation(t *testing.T) {
	t.Parallel()
	agreed := podspec.Task{Container: podspec.RestoreContainer, OldCluster: "c1", RequestedAt: "1"}
	renewed := podspec.Task{Container: podspec.RestoreContainer, OldCluster: "c1", RequestedAt: "2"}
	confirmed := &restoreFacts{unfinished: agreed, isConfirmed: true}
	assert.False(t, confirmed.needsConfirmation(agreed, task.Question{}))
	assert.False(t, confirmed.needsConfirmation(podspec.Task{Container: podspec.RestoreContainer}, task.Question{}),
		"empty volumes lose nothing")
	assert.True(t, confirmed.needsConfirmation(renewed, task.Question{}))
	assert.True(t, confirmed.needsConfirmation(agreed, task.Question{Name: "etcd-0"}))
	assert.True(t, (&restoreFacts{unfinished: agreed, isConfirmed: true, hasQuorum: true}).needsConfirmation(agreed, task.Question{}))
	assert.True(t, (&restoreFacts{unfinished: agreed}).needsConfirmation(agreed, task.Question{}), "another command has asked")
}

func TestUnfinishedRequestIsRenewedOnlyByName(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for age, wantName := range map[time.Duration]string{time.Minute: "", time.Hour: "etcd-0"} {
		unfinished := podspec.Task{Container: podspec.RestoreContainer, OldCluster: "a1", RequestedAt: now.Add(-age).UTC().Format(time.RFC3339)}
		disks := []output.Disk{
			{Pod: "etcd-0", Kind: output.DiskValid, Rebirth: "/data/.etcdinit-rebirth"}, {Pod: "etcd-1", Kind: output.DiskValid, ClusterID: "b2"},
		}
		noCommand := func(...string) string { return "" }
		facts := &restoreFacts{unfinished: unfinished, disks: disks, runningCluster: "b2", now: now, commandLine: noCommand}
		planned, q, err := planRestore(facts)
		require.NoError(t, err)
		assert.Equal(t, wantName, q.Name)
		assert.Equal(t, "a1", planned.OldCluster, "b2 may be the cluster that the restore has created")
	}
}
