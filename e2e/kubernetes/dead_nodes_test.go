//go:build kubernetes

package kubernetes

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These are parts of the plugin's messages about nodes.
const (
	deadNodePhrase   = "does not respond"
	sharedNodePhrase = "would lose the quorum"
)

// TestDeadNodes follows the runbook after the loss of one, two and all of the members' nodes, with their local volumes.
// Each loss takes the taint or the forced deletion of the pods, and one command.
func TestDeadNodes(t *testing.T) {
	firstInParallel(t, 0) // No member runs on the first node.
	logDuration(t)
	pool := newNodePool(t, 10)
	pool.addNodes(t, 3)
	o := installWithBackupClaim(t, "dead-nodes", 3, pool.chartValues()...)
	assert.NotContains(t, o.status(t), sharedNodePhrase)

	replaceAfterOneNode(t, o, pool)
	recoverAfterTwoNodes(t, o, pool)
	restoreAfterAllNodes(t, o, pool)
}

func replaceAfterOneNode(t *testing.T, o *operator, pool *nodePool) {
	t.Log("One node dies while the client writes.")
	o.during(t, "a dead node", func() {
		pool.powerOff(t, o.ns, o.podName(1))
		pool.addNodes(t, 1)
		pool.awaitUnreachable(t, o.ns)
		assert.Contains(t, o.wantDeadNodesInStatus(t, 1), "replace "+o.podName(1))
		o.taintNodes(t, 1)
	}).keptQuorum(t)
	o.replace(t, 1)
}

func recoverAfterTwoNodes(t *testing.T, o *operator, pool *nodePool) {
	t.Log("Two nodes die, and the replaced member survives. The only spare node takes both new members.")
	o.fill(t, 10)
	etcdctl(t, o.ns, o.podName(1), "get written/") // After a linearizable read, the survivor has every acknowledged write.
	spec := o.spec(t)
	oldCluster := o.clusterID(t)
	pool.powerOff(t, o.ns, o.podName(0), o.podName(2))
	o.wantNoReplaceUntilNodesAreMarked(t)
	spare := pool.addNode(t)
	pool.addVolume(t, spare)
	pool.addVolume(t, spare)
	pool.awaitUnreachable(t, o.ns)
	assert.Contains(t, o.wantDeadNodesInStatus(t, 0, 2), "etcdinit recover")
	o.taintNodes(t, 0, 2)

	term := startInTerminal(t, o.script(t, "recover"))
	o.confirmWithLostVolumes(t, term, 0, 2)
	output := o.finishRecovery(t, term, spec)

	assert.NotEqual(t, oldCluster, o.clusterID(t))
	o.voters(t, 3, "", memberList{})
	assert.Contains(t, output, sharedNodePhrase)
	assert.Contains(t, o.status(t), sharedNodePhrase)
}

func restoreAfterAllNodes(t *testing.T, o *operator, pool *nodePool) {
	t.Log("The nodes of all members die. One of them is also deleted, as a cloud provider would do.")
	saved := o.save(t)
	spec := o.spec(t)
	deletedNode := pods(t, o.ns)[o.podName(1)].Spec.NodeName
	pool.powerOff(t, o.ns, o.podName(0), o.podName(1), o.podName(2))
	pool.addNodes(t, 3)
	pool.awaitUnreachable(t, o.ns)
	assert.Contains(t, o.wantDeadNodesInStatus(t, 0, 1, 2), "etcdinit restore")
	o.forceDeletion(t, 0, 1, 2)
	control(t, "leave", nodeNumber(deletedNode))

	term := o.startRestore(t, saved)
	o.confirmWithLostVolumes(t, term, 0, 1, 2)
	output := o.finishRestore(t, term, saved, spec)

	o.voters(t, 3, "", memberList{})
	assert.NotContains(t, output, sharedNodePhrase)
}

// wantDeadNodesInStatus checks that status reports a dead node for exactly these pods, and returns its output.
func (o *operator) wantDeadNodesInStatus(t *testing.T, numbers ...int) string {
	t.Helper()
	output := o.status(t)
	for name, p := range pods(t, o.ns) {
		line := regexp.MustCompile(`(?m)^` + name + ` .*`).FindString(output)
		require.NotEmpty(t, line, output)
		if !slices.Contains(o.podNames(numbers), name) {
			assert.NotContains(t, line, deadNodePhrase)
			continue
		}
		assert.Contains(t, line, "its node "+p.Spec.NodeName+" "+deadNodePhrase)
		assert.Contains(t, line, "Only if that node is powered off, run kubectl taint node "+p.Spec.NodeName)
		assert.Contains(t, line, "kubectl delete pod "+name+" --force")
	}
	return output
}

// wantNoReplaceUntilNodesAreMarked runs status throughout the time in which the pods of dead nodes still count as ready.
func (o *operator) wantNoReplaceUntilNodesAreMarked(t *testing.T) {
	t.Helper()
	eventually(t, 4*time.Minute, "status suggests a recovery", func() error {
		output := o.status(t)
		require.NotContains(t, output, "etcdinit replace")
		if !strings.Contains(output, "etcdinit recover") {
			return errors.New(output)
		}
		return nil
	})
}

// taintNodes taints the dead nodes of these pods as the runbook says, and waits until the StatefulSet has recreated the pods.
func (o *operator) taintNodes(t *testing.T, numbers ...int) {
	t.Helper()
	before := pods(t, o.ns)
	for _, name := range o.podNames(numbers) {
		bash.succeeds(t, edit(t, o.script(t, "taint"), `\bNODE\b`, before[name].Spec.NodeName))
	}
	o.awaitSuccessors(t, before, numbers)
}

// forceDeletion deletes the pods of dead nodes as the runbook says, and waits until the StatefulSet has recreated them.
func (o *operator) forceDeletion(t *testing.T, numbers ...int) {
	t.Helper()
	before := pods(t, o.ns)
	for _, name := range o.podNames(numbers) {
		startInTerminal(t, edit(t, o.script(t, "force"), `\bPOD\b`, name)).exits(t, 0)
	}
	o.awaitSuccessors(t, before, numbers)
}

func (o *operator) awaitSuccessors(t *testing.T, before map[string]pod, numbers []int) {
	t.Helper()
	for _, name := range o.podNames(numbers) {
		eventually(t, 3*time.Minute, name+" is recreated", func() error {
			p, exists := pods(t, o.ns)[name]
			if !exists || p.Metadata.UID == before[name].Metadata.UID {
				return fmt.Errorf("%s has no successor", name)
			}
			return nil
		})
	}
}

// confirmWithLostVolumes answers a command's questions until it exits. The command must ask once for the
// PVC of each of these pods, and for no other.
func (o *operator) confirmWithLostVolumes(t *testing.T, term *terminal, numbers ...int) {
	t.Helper()
	deletion := regexp.MustCompile(`action +delete the PVC data-(\S+) without a quorum`)
	lost := o.podNames(numbers)
	var asked []string
	isConfirmed := false
	for {
		question, asks := term.awaitPrompt(t)
		if !asks {
			break
		}
		if strings.HasSuffix(question, confirmPrompt) {
			o.confirm(t, term)
			isConfirmed = true
			continue
		}
		match := deletion.FindStringSubmatch(question)
		require.NotNil(t, match, question)
		name := match[1]
		require.Contains(t, lost, name, question)
		require.NotContains(t, asked, name, question)
		asked = append(asked, name)
		term.answer(t, claimPrompt, "data-"+name)
	}
	require.ElementsMatch(t, lost, asked, term.output(t))
	require.True(t, isConfirmed, term.output(t))
}
