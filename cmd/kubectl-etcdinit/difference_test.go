package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The members of these tests differ without an alarm, so all pods are ready.

const savedButFailed = "Warning: The latest run of the CronJob etcd-backup saved a snapshot, but then failed: "

// diverge gives the pods' members other data, and waits for the next backup.
func (w *world) diverge(pods ...string) {
	w.Locked(w.RunBackup)
	w.Change(func() { w.giveWrongData(pods...) })
	w.Change(w.RunBackup)
}

func TestFailedBackupLeadsToRepair(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.diverge("etcd-1")
		r := w.runAs(user{killAfterWrites: 1}, "status")
		assert.False(t, r.wasInterrupted, "status must only read")
		assert.Contains(t, r.text, "saved its last snapshot 30s ago")
		assert.Contains(t, r.text, savedButFailed+"the data of etcd-1 differs from the majority's.\n")
		assert.Contains(t, r.text, "If they are right, repair etcd-1:\n  kubectl etcdinit replace etcd-1 -n db\n")
		assert.NotRegexp(t, `etcdinit (restore|recover)`, r.text)

		assert.Contains(t, w.fails("replace etcd-0 --yes"), "if your keys are right in etcd-0, first run kubectl etcdinit replace etcd-1")
		w.fails("replace etcd-1 --yes")
		w.wantNoChange()

		text := w.succeeds("replace etcd-1", "data-etcd-1")
		assert.Contains(t, text, "Warning: The data of etcd-1 differs from that of a majority.")
		assert.Regexp(t, `(?s)add \.keep to the name.*Type the name of the PVC`, text)
		assert.Contains(t, text, "Earlier snapshots may have the wrong data. To save a new one, run kubectl etcdinit snapshot save")
		w.wantHealthy(oldCluster, clusterRevision)

		text = w.succeeds("status")
		assert.Contains(t, text, "etcd-1 has restarted since. To compare the members again, run kubectl etcdinit snapshot save")
		assert.NotContains(t, text, "etcdinit replace")
		w.succeeds("snapshot save")
		assert.NotContains(t, w.succeeds("replace etcd-0 --yes"), "Earlier snapshots")
		w.Change(w.RunBackup)
		assert.NotContains(t, w.succeeds("status"), "Warning")
	})
}

func TestStatusAdvisesOnDifferenceWhilePodIsDown(t *testing.T) {
	t.Parallel()
	for down, advice := range map[string]string{
		"etcd-1": "First check your keys in another pod.",
		"etcd-2": "Otherwise bring back the other pods, and check your keys there.",
	} {
		inWorld(t, func(t *testing.T, w *world) {
			w.diverge("etcd-1")
			w.powerOff(down)
			assert.Contains(t, w.succeeds("status"), advice+" If they are right, repair etcd-1:\n  kubectl etcdinit replace etcd-1 -n db\n")
		})
	}
}

func TestStatusShowsSnapshotWhosePruningHasFailed(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Locked(func() { w.PruningFails = true })
		w.Change(w.RunBackup)
		text := w.succeeds("status")
		assert.Contains(t, text, "saved its last snapshot 30s ago")
		assert.Contains(t, text, savedButFailed)
	})
}

func TestBackupWithoutVerdictOffersNoRepair(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.diverge("etcd-1", "etcd-2")
		for _, text := range []string{w.succeeds("status"), w.fails("snapshot save")} {
			assert.Regexp(t, `(?s)saved.* but .*unknown whose is wrong.*"A member has corrupt data"`, text)
			assert.NotRegexp(t, `etcdinit (replace|restore)`, text)
		}
	})
}

func TestSaveNamesTheRepairIfTheJobCannotBeRead(t *testing.T) {
	t.Parallel()
	for _, permission := range []string{"list jobs", "get pods/log"} {
		inWorld(t, func(t *testing.T, w *world) {
			w.diverge("etcd-1")
			w.Locked(func() { w.Denied = []string{permission} })
			text := w.succeeds("status")
			assert.Regexp(t, `has failed. The last successful run was at .* To see the cause, run kubectl etcdinit snapshot save`, text)
			assert.NotContains(t, text, "last snapshot")

			w.Locked(func() { w.Denied = nil })
			err := w.run("snapshot save").err
			require.ErrorContains(t, err, "a snapshot was saved, but the data of etcd-1 differs")
			require.ErrorContains(t, err, "run kubectl etcdinit replace etcd-1 -n db")
		})
	}
}

func TestStatusShowsWhyBackupHasFailed(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Change(w.RunBackup)
		w.Change(func() { w.BackupsAreDown = true })
		w.Change(w.RunBackup)
		text := w.succeeds("status")
		assert.Contains(t, text, "etcd-backup has failed: refused: backup-unavailable. The last successful run was at")
		assert.NotContains(t, text, "saved")
	})
}

func TestStatusIgnoresJobsOfAnotherCronJob(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.diverge("etcd-1")
		w.Locked(func() { w.Jobs[1].OwnerReferences[0].UID = "another" })
		assert.NotContains(t, w.succeeds("status"), "differs")
	})
}

func TestRestoreCountsSnapshotOfMembersThatDiffer(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.diverge("etcd-1")
		assert.NotContains(t, w.succeeds(restoreOldSnapshot), "was not saved")
		time.Sleep(time.Minute)
		assert.NotContains(t, w.succeeds("status"), "etcdinit replace")
	})
}

func TestUndecidedDifferenceIsNoLostQuorum(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-2": {}})
		w.diverge("etcd-1")
		for _, pod := range w.PodNames() {
			text := w.fails("replace --yes " + pod)
			assert.Regexp(t, `(?s)unknown whose is wrong.*hint: see "A member has corrupt data"`, text)
			assert.NotRegexp(t, `quorum|recover|restore`, strings.ReplaceAll(text, "recovery-kubernetes.md", ""))
		}
		w.wantNoChange()
	})
}

func TestReplaceSaysWhenValuesWereNotCompared(t *testing.T) {
	t.Parallel()
	const warning = "Warning: The members' values were not compared: "
	inWorld(t, func(t *testing.T, w *world) {
		assert.NotContains(t, w.fails("replace etcd-1", "no"), warning)
		w.Locked(func() { w.NotCompared = "the hashes keep changing" })
		assert.Contains(t, w.fails("replace etcd-1", "no"), warning+"the hashes keep changing.")
	})
}
