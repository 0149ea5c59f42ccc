//go:build kubernetes

package kubernetes

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestRestoreInterrupted makes an operator's mistakes, cancels a restore, and kills another one twice. After each,
// the cluster has every write, or exactly the snapshot and what was written since.
func TestRestoreInterrupted(t *testing.T) {
	inParallel(t, 3)
	o := installWithBackupClaim(t, "restore-interrupted", 3)
	saved := o.save(t)
	spec := o.spec(t)
	volumes := claims(t, o.ns)
	oldCluster := o.clusterID(t)

	t.Log("A mistyped name, a missing terminal and the answer no change nothing.")
	o.refuses(t, o.plugin("restore --yes "+saved.name+"x"))
	zsh.refuses(t, o.ns, "echo yes | "+o.plugin("restore "+saved.name), "--yes")
	o.changesNothing(t, func() {
		term := o.startRestore(t, saved)
		term.answer(t, confirmPrompt, "no")
		term.exits(t, 1)
	})

	t.Log("The operator presses Ctrl-C, and cancels.")
	o.during(t, "a cancelled restore", func() {
		term := o.startRestore(t, saved)
		o.confirm(t, term)
		term.await(t, "the last pod restarts", func() bool { return o.isRestarting(t, 2) })
		assert.Contains(t, term.interrupt(t), "cancel")
		assert.Contains(t, o.status(t), "cancel")
		assert.Contains(t, startInTerminal(t, o.script(t, "cancel")).exits(t, 0), "rollout undo")
	}).keptQuorum(t)
	o.wantNoTrace(t, spec)
	require.Equal(t, oldCluster, o.clusterID(t))

	t.Log("The command is killed while the old cluster serves, and again when all pods have restarted.")
	spec = o.spec(t)
	term := o.startRestore(t, saved)
	o.confirm(t, term)
	term.await(t, "the last pod restarts", func() bool { return o.isRestarting(t, 2) })
	term.kill(t)
	o.fill(t, 10)
	require.Equal(t, oldCluster, o.clusterID(t))
	term = startInTerminal(t, o.script(t, "restore"))
	assert.Contains(t, o.confirm(t, term), saved.name)
	term.await(t, "all pods restart", func() bool { return o.podsWithTask(t) == 3 })
	term.kill(t)

	t.Log("The pods finish the restore. The repeated command must keep what a client writes next.")
	allReady(t, o.ns, 3, 5*time.Minute)
	o.written = slices.Clone(saved.written)
	o.wantOnlyWrittenKeys(t)
	o.fill(t, 5)
	newCluster := o.clusterID(t)
	saved.written = o.written
	o.finishRestore(t, startInTerminal(t, o.script(t, "restore")), saved, spec)
	require.Equal(t, newCluster, o.clusterID(t))
	require.Equal(t, volumes, claims(t, o.ns))

	zsh.refuses(t, o.ns, edit(t, o.forMember(t, "delete-old", 2), `DIR=\S+`, "DIR=/missing"), failureWord)
	o.deleteOldData(t, 2, dataMount, dataMount+"/data")
}

// isRestarting reports whether a pod is stopping for a procedure, or has done so.
func (o *operator) isRestarting(t *testing.T, n int) bool {
	t.Helper()
	p := pods(t, o.ns)[o.podName(n)]
	return p.Metadata.DeletionTimestamp != nil || p.hasTask()
}

// TestRecoverInterrupted cancels a recovery, kills another one twice, and then kills a replacement. No write may be lost.
func TestRecoverInterrupted(t *testing.T) {
	inParallel(t, 3)
	o := startWithBackupClaim(t, "recover-interrupted", 3)
	spec := o.spec(t)
	o.loseVolumes(t, 0, 2)
	o.awaitNoQuorum(t, 3)
	// Until the empty pods have refused to start, status takes them for restarting.
	refused(t, o.ns, "etcd-0", 42, 5*time.Minute)
	refused(t, o.ns, "etcd-2", 42, 5*time.Minute)
	assert.Contains(t, o.status(t), "etcdinit recover")

	t.Log("Without quorum and without a procedure, no volume may be deleted.")
	for n := range 2 {
		assert.Contains(t, o.refuses(t, o.replaceCommand(t, n)+" --yes"), "quorum")
	}

	t.Log("The operator presses Ctrl-C after the dry run, and cancels.")
	term := startInTerminal(t, o.script(t, "recover"))
	term.expect(t, confirmPrompt)
	assert.Contains(t, term.interrupt(t), "cancel")
	o.cancelInOrder(t, 1)
	require.Equal(t, spec, o.spec(t))
	refused(t, o.ns, "etcd-0", 42, 5*time.Minute)
	refused(t, o.ns, "etcd-2", 42, 5*time.Minute)

	t.Log("The command is killed at the question, and again when all pods have restarted for the recovery.")
	term = startInTerminal(t, o.script(t, "recover"))
	term.expect(t, confirmPrompt)
	term.kill(t)
	term = startInTerminal(t, o.script(t, "recover"))
	term.expect(t, confirmPrompt)
	dryRun := pods(t, o.ns)
	term.press(t, "yes\n")
	term.await(t, "all pods restart", func() bool { return allReplaced(dryRun, pods(t, o.ns)) })
	term.kill(t)

	t.Log("The pods finish the recovery. The repeated command must keep what a client writes next.")
	allReady(t, o.ns, 3, 5*time.Minute)
	o.fill(t, 10)
	newCluster := o.clusterID(t)
	o.finishRecovery(t, startInTerminal(t, o.script(t, "recover")), spec)
	require.Equal(t, newCluster, o.clusterID(t))

	t.Log("A replacement is killed before the new member votes.")
	before := o.voters(t, 3, "", memberList{})
	o.damageLogs(t, 1)
	o.during(t, "a killed replacement", func() {
		term := startInTerminal(t, o.replaceCommand(t, 1))
		o.confirm(t, term)
		term.await(t, "a learner is added", func() bool { return o.hasLearner(t) })
		term.kill(t)
		require.True(t, o.hasLearner(t))
		newVolumes := claims(t, o.ns)
		startInTerminal(t, o.replaceCommand(t, 1)+" --yes").exits(t, 0)
		require.NoError(t, o.memberList(t).voters(3, "etcd-1", before))
		require.Equal(t, newVolumes, claims(t, o.ns))
	}).atLeast(t, 2, 2)
	o.wantNoTrace(t, spec)
}

// allReplaced reports whether each earlier pod has a successor.
func allReplaced(earlier, now map[string]pod) bool {
	for name, was := range earlier {
		if p, exists := now[name]; !exists || p.Metadata.UID == was.Metadata.UID {
			return false
		}
	}
	return true
}

func (o *operator) hasLearner(t *testing.T) bool {
	t.Helper()
	list, err := o.list(t.Context())
	return err == nil && slices.ContainsFunc(list.Members, func(m member) bool { return m.IsLearner })
}
