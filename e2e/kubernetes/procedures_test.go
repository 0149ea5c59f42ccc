//go:build kubernetes

package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

// These are the prompts and messages of kubectl etcdinit that the operator waits for.
const (
	snapshotPrompt = "Snapshot to restore: "
	confirmPrompt  = "Type yes to continue: "
	claimPrompt    = "Type the name of the PVC to continue: "
	finishedPhrase = "start the clients"
)

// dataMount is where the chart and the manifests mount a member's volume.
const dataMount = "/var/lib/etcd"

// snapshot is a saved snapshot, with the acknowledged writes that it contains.
type snapshot struct {
	name    string
	written []string
}

// plugin returns a command line of kubectl etcdinit that the page has only in its text.
func (o *operator) plugin(arguments string) string {
	return "kubectl etcdinit -n " + o.ns + " " + arguments
}

func (o *operator) replaceCommand(t *testing.T, n int) string {
	t.Helper()
	return edit(t, o.script(t, "replace"), `\bPOD\b`, o.podName(n))
}

func (o *operator) status(t *testing.T) string {
	t.Helper()
	return startInTerminal(t, o.script(t, "status")).exits(t, 0)
}

// awaitStatus repeats status until its output shows what is wanted, and returns that output. On a busy machine, the
// members' metrics may come too late for one run.
func (o *operator) awaitStatus(t *testing.T, what string, isShown func(output string) bool) string {
	t.Helper()
	var output string
	eventually(t, 3*time.Minute, "status shows "+what, func() error {
		if output = o.status(t); !isShown(output) {
			return errors.New(output)
		}
		return nil
	})
	return output
}

// wantHealthyStatus checks that status shows three members and a snapshot, offers no repair, and adds no container.
func (o *operator) wantHealthyStatus(t *testing.T) {
	t.Helper()
	// Before etcd 3.6, only the leader has a role.
	memberLine := regexp.MustCompile(`(?m)^\S+  ready  (leader|follower)? *etcd 3\.\d+\.\d+\s+` +
		`database [\d.]+ [KM]iB of [\d.]+ GiB \(\d+%\)\s+[\d.]+ [KM]iB in use\s+on \S+$`)
	const containers = "kubectl -n %s get pods -o jsonpath='{..ephemeralContainers[*].name}'"
	before := must(t, containers, o.ns)
	output := o.awaitStatus(t, "a healthy cluster", func(output string) bool {
		hasMembers := len(memberLine.FindAllString(output, -1)) == 3 && strings.Count(output, " leader ") == 1
		return hasMembers && strings.Contains(output, "saved its last snapshot") && strings.HasSuffix(output, "\nAll pods are ready.\n")
	})
	t.Logf("status prints:\n%s", output)
	assert.NotRegexp(t, `etcdinit (defrag|restore)|suspended`, output)
	assert.Equal(t, before, must(t, containers, o.ns))
}

// save saves a snapshot, and then writes keys that the snapshot lacks.
func (o *operator) save(t *testing.T) snapshot {
	t.Helper()
	o.fill(t, 10)
	name := snapshotName(t, startInTerminal(t, o.plugin("snapshot save")).exits(t, 0))
	saved := snapshot{name: name, written: slices.Clone(o.written)}
	o.fill(t, 10)
	return saved
}

// confirm answers yes to a question that must say which cluster it is about. It returns the output that led to it.
func (o *operator) confirm(t *testing.T, term *terminal) string {
	t.Helper()
	question := term.expect(t, confirmPrompt)
	assert.Regexp(t, `(?i)context\W+x\b`, question)
	assert.Regexp(t, `(?i)namespace\W+`+o.ns, question)
	assert.Regexp(t, `(?i)statefulset\W+`+o.statefulSet, question)
	term.press(t, "yes\n")
	return question
}

// startRestore chooses the snapshot from the list, and returns before the confirmation.
func (o *operator) startRestore(t *testing.T, saved snapshot) *terminal {
	t.Helper()
	term := startInTerminal(t, o.script(t, "restore"))
	require.Contains(t, term.answer(t, snapshotPrompt, saved.name), saved.name)
	return term
}

// restore restores a snapshot without a disturbance, and returns the command's output.
func (o *operator) restore(t *testing.T, saved snapshot) string {
	t.Helper()
	spec := o.spec(t)
	volumes := claims(t, o.ns)
	term := o.startRestore(t, saved)
	o.confirm(t, term)
	output := o.finishRestore(t, term, saved, spec)
	require.Equal(t, volumes, claims(t, o.ns))
	return output
}

// finishRestore waits for the command, after which the cluster must have exactly the snapshot's keys.
func (o *operator) finishRestore(t *testing.T, term *terminal, saved snapshot, spec string) string {
	t.Helper()
	output := o.awaitFinish(t, term)
	o.written = slices.Clone(saved.written)
	o.wantOnlyWrittenKeys(t)
	o.wantNoTrace(t, spec)
	return output
}

// recoverQuorum recovers without a disturbance, and returns the command's output.
func (o *operator) recoverQuorum(t *testing.T) string {
	t.Helper()
	spec := o.spec(t)
	term := startInTerminal(t, o.script(t, "recover"))
	o.confirm(t, term)
	return o.finishRecovery(t, term, spec)
}

// finishRecovery waits for the command, after which the cluster must have every acknowledged write.
func (o *operator) finishRecovery(t *testing.T, term *terminal, spec string) string {
	t.Helper()
	output := o.awaitFinish(t, term)
	o.verify(t)
	o.wantNoTrace(t, spec)
	return output
}

// awaitFinish waits for the success of restore or recover, and restarts a client that logs in.
func (o *operator) awaitFinish(t *testing.T, term *terminal) string {
	t.Helper()
	output := term.exits(t, 0)
	require.Contains(t, output, finishedPhrase)
	if o.reconnect != nil {
		_ = o.Close()
		o.Client = o.reconnect().Client
	}
	return output
}

// replace replaces a member while the client writes. The other pods must keep running. It returns how long the
// command took.
func (o *operator) replace(t *testing.T, n int) time.Duration {
	t.Helper()
	spec := o.spec(t)
	others := pods(t, o.ns)
	size := len(others)
	before := o.voters(t, size, "", memberList{})
	var took time.Duration
	o.during(t, o.ns+": replace", func() {
		start := time.Now()
		term := startInTerminal(t, o.replaceCommand(t, n))
		o.confirm(t, term)
		term.exits(t, 0)
		took = time.Since(start)
		t.Logf("%s: replace took %.0f s", o.ns, took.Seconds())
		require.NoError(t, o.memberList(t).voters(size, o.podName(n), before))
	}).keptQuorum(t)
	delete(others, o.podName(n))
	for name := range others {
		untouched(t, o.ns, others, name)
	}
	o.wantNoTrace(t, spec)
	return took
}

// emptyVolume runs replace during an unfinished procedure, when the other members have no quorum.
func (o *operator) emptyVolume(t *testing.T, n int) {
	t.Helper()
	claim := "data-" + o.podName(n)
	oldClaim := must(t, "kubectl -n %s get pvc %s -o jsonpath='{.metadata.uid}'", o.ns, claim)
	term := startInTerminal(t, o.replaceCommand(t, n))
	assert.Contains(t, term.answer(t, claimPrompt, claim), "last copy")
	term.exits(t, 0)
	require.NotContains(t, claims(t, o.ns), oldClaim)
}

// refuses runs a command that must fail without a question or a change, and returns its output.
func (o *operator) refuses(t *testing.T, commandLine string) string {
	t.Helper()
	var output string
	o.changesNothing(t, func() {
		term := startInTerminal(t, commandLine)
		term.await(t, "it refuses", func() bool {
			require.NotContains(t, term.output(t), " to continue: ")
			return term.hasExited()
		})
		output = term.exits(t, 1)
	})
	return output
}

// changesNothing checks that the attempt leaves the StatefulSet, its pods and its claims alone.
func (o *operator) changesNothing(t *testing.T, attempt func()) {
	t.Helper()
	const generation = "kubectl -n %s get statefulset %s -o jsonpath='{.metadata.generation}'"
	generationBefore := must(t, generation, o.ns, o.statefulSet)
	claimsBefore := claims(t, o.ns)
	podsBefore := pods(t, o.ns)
	attempt()
	require.Equal(t, generationBefore, must(t, generation, o.ns, o.statefulSet))
	require.Equal(t, claimsBefore, claims(t, o.ns))
	for name := range podsBefore {
		untouched(t, o.ns, podsBefore, name)
	}
}

// cancelInOrder cancels a procedure. No other pod may restart before etcd runs in the one with data.
func (o *operator) cancelInOrder(t *testing.T, withData int) {
	t.Helper()
	server := newAPI(t)
	ctx, cancel := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	firstRestart := make(chan []pod, 1)
	watching.Go(func() {
		isRestartedEmptyPod := func(p pod) bool { return p.Metadata.Name != o.podName(withData) && !p.hasTask() }
		for sleep.For(ctx, 100*time.Millisecond) == nil {
			if all, err := server.pods(ctx, o.ns); err == nil && slices.ContainsFunc(all, isRestartedEmptyPod) {
				firstRestart <- all
				return
			}
		}
	})

	assert.Contains(t, startInTerminal(t, o.script(t, "cancel")).exits(t, 0), "rollout undo")

	select {
	case all := <-firstRestart:
		runsEtcd := func(p pod) bool { return p.Metadata.Name == o.podName(withData) && !p.hasTask() && p.runsEtcd() }
		require.True(t, slices.ContainsFunc(all, runsEtcd), "an empty pod has restarted first: %+v", all)
	case <-time.After(3 * time.Minute):
		t.Fatal("cancel has restarted no empty pod")
	}
}

// spec returns the StatefulSet's spec and annotations, and the managers of its fields.
func (o *operator) spec(t *testing.T) string {
	t.Helper()
	return must(t, `kubectl -n %s get statefulset %s -o json --show-managed-fields |
jq '{spec, annotations: .metadata.annotations, managers: [.metadata.managedFields[] | select(.subresource == null).manager] | sort}'`,
		o.ns, o.statefulSet)
}

// wantNoTrace checks the StatefulSet after a command. The rollout that follows must keep the quorum and all
// writes, and Helm must be able to upgrade the release.
func (o *operator) wantNoTrace(t *testing.T, spec string) {
	t.Helper()
	require.Equal(t, spec, o.spec(t))
	seen := o.during(t, o.ns+": the rollout after the command", func() {
		o.awaitAvailable(t)
		pause(t, 2*time.Second) // The client needs time to write, even if no pod restarts.
	})
	all := pods(t, o.ns)
	if len(all) > 1 {
		seen.keptQuorum(t)
	}
	for name, p := range all {
		require.False(t, p.hasTask(), "%s still has the added containers", name)
	}
	if o.release != "" {
		helm(t, o.ns, "upgrade "+o.release+" "+o.chart+" --reuse-values")
		o.awaitAvailable(t)
	}
}

// podsWithTask counts the pods that have restarted with the containers of a procedure.
func (o *operator) podsWithTask(t *testing.T) int {
	t.Helper()
	count := 0
	for _, p := range pods(t, o.ns) {
		if p.hasTask() && p.Metadata.DeletionTimestamp == nil {
			count++
		}
	}
	return count
}

func (o *operator) memberList(t *testing.T) memberList {
	t.Helper()
	var list memberList
	eventually(t, time.Minute, "the members are listed", func() (err error) {
		list, err = o.list(t.Context())
		return err
	})
	return list
}

func (o *operator) clusterID(t *testing.T) string {
	t.Helper()
	return fmt.Sprintf("%x", o.memberList(t).Header.ClusterID)
}

// wantOnlyWrittenKeys checks that the cluster has the keys that the client remembers, and no others.
func (o *operator) wantOnlyWrittenKeys(t *testing.T) {
	t.Helper()
	o.verify(t)
	var got *clientv3.GetResponse
	eventually(t, 2*time.Minute, "the keys are counted", func() (err error) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		got, err = o.Get(ctx, "", clientv3.WithPrefix(), clientv3.WithCountOnly())
		return err
	})
	require.Equal(t, int64(len(o.written)), got.Count)
}

// deleteOldData deletes the kept data in a directory of one pod, whose volume is at mount. The pod must keep running.
func (o *operator) deleteOldData(t *testing.T, n int, mount, dir string) {
	t.Helper()
	const kept = "etcdinit-before-rebirth-"
	onNode := filepath.Join(claimDir(t, o.ns, "data-"+o.podName(n)), strings.TrimPrefix(dir, mount))
	before := pods(t, o.ns)
	require.Contains(t, must(t, "ls %s", onNode), kept)
	others := must(t, "ls --ignore='%s*' --ignore='etcdinit-removed-*' %s", kept, onNode)
	o.shell.succeeds(t, edit(t, o.forMember(t, "delete-old", n), `DIR=\S+`, "DIR="+dir))
	require.Equal(t, others, must(t, "ls %s", onNode))
	untouched(t, o.ns, before, o.podName(n))
}

// forMember returns a block for the pod with this number.
func (o *operator) forMember(t *testing.T, name string, n int) string {
	t.Helper()
	return edit(t, o.script(t, name), ` N=NUMBER`, fmt.Sprint(" N=", n))
}
