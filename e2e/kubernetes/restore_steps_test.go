//go:build kubernetes

package kubernetes

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// dataMount is where the chart and the manifests mount a member's volume.
const dataMount = "/var/lib/etcd"

// goBack restores a snapshot that is not the newest in its location.
func (o *operator) goBack(t *testing.T, location string) {
	t.Helper()
	volumes := claims(t, o.ns)
	snapshot := location + "/" + o.save(t)
	o.putMistake(t)

	o.choose(t, snapshot, o.savePresentData(t))
	o.request(t)
	o.awaitReadyToRestore(t)
	o.run(t, "back-restart-others")
	o.checkAndSave(t)
	o.removeRequest(t)
	o.awaitAvailable(t)
	if o.reconnect != nil {
		_ = o.Close()
		o.Client = o.reconnect().Client
	}
	o.wantNoMistake(t)
	require.Equal(t, volumes, claims(t, o.ns))
	assert.Regexp(t, "="+location+"/?\n", o.run(t, "restore-location"))
}

func (o *operator) clusterID(t *testing.T) string {
	t.Helper()
	list := o.voters(t, len(pods(t, o.ns)), "", memberList{})
	return fmt.Sprintf("%x", list.Header.ClusterID)
}

// savePresentData begins step 1. It returns the cluster's ID, which the step must print.
func (o *operator) savePresentData(t *testing.T) string {
	t.Helper()
	o.suspend(t, true)
	cluster := o.clusterID(t)
	o.run(t, "back-save-present")
	out := o.run(t, "back-list")
	require.Contains(t, out, cluster)
	return cluster
}

// tryChoice ends step 1, and returns the result of the snapshot's check. The variables stay set even if that fails.
func (o *operator) tryChoice(t *testing.T, snapshot, cluster string) (string, error) {
	t.Helper()
	block := strings.NewReplacer(snapshotPlaceholder, snapshot, "CLUSTER-ID", cluster).Replace(o.manual.block(t, "back-choose"))
	o.choice, _, _ = strings.Cut(block, "\n")
	return o.shell.paste(t, o.inShell(t, block))
}

func (o *operator) choose(t *testing.T, snapshot, cluster string) {
	t.Helper()
	out, err := o.tryChoice(t, snapshot, cluster)
	require.NoError(t, err, out)
}

func (o *operator) request(t *testing.T) {
	t.Helper()
	if o.release == "" {
		o.run(t, "back-request-env")
		return
	}
	o.run(t, "back-request-helm")
}

// awaitLog reads the last pod's log until it has the text.
func (o *operator) awaitLog(t *testing.T, text string) {
	t.Helper()
	eventually(t, 5*time.Minute, o.ns+": the last pod logs "+text, func() error {
		pause(t, 2*time.Second)
		out, _ := o.shell.paste(t, o.script(t, "back-log")) // The command fails while the pod restarts.
		if !strings.Contains(out, text) {
			return fmt.Errorf("the log is:\n%s", out)
		}
		return nil
	})
}

// awaitReadyToRestore ends step 2. The other members must still serve.
func (o *operator) awaitReadyToRestore(t *testing.T) {
	t.Helper()
	o.awaitLog(t, o.manual.code(t, goBackSection, "ready to restore"))
	require.True(t, pods(t, o.ns)[o.podName(0)].ready())
}

// checkAndSave is step 4, up to the removal of the request.
func (o *operator) checkAndSave(t *testing.T) {
	t.Helper()
	o.run(t, "back-check")
	o.run(t, "back-save")
	o.awaitAvailable(t)
}

func (o *operator) removeRequest(t *testing.T) {
	t.Helper()
	if o.release == "" {
		o.run(t, "remove-request-env")
		o.suspend(t, false)
	} else {
		o.run(t, "remove-request-helm")
	}
	o.wantNoRequest(t)
}

// wantNoRequest checks that the request is gone, and that the backups run again.
func (o *operator) wantNoRequest(t *testing.T) {
	t.Helper()
	require.NotContains(t, must(t, "kubectl -n %s get statefulset %s -o jsonpath='{.spec}'", o.ns, o.statefulSet), "RESTORE_IN_PLACE")
	require.Equal(t, "false", must(t, "kubectl -n %s get cronjob %s-backup -o jsonpath='{.spec.suspend}'", o.ns, o.statefulSet))
}

// giveUp removes the request from the release, and deletes the pods that were waiting.
func (o *operator) giveUp(t *testing.T) {
	t.Helper()
	before := pods(t, o.ns)
	o.shell.succeeds(t, o.script(t, "remove-request-helm")+" "+o.manual.code(t, giveUpSection, "--no-hooks"))
	o.wantNoRequest(t)
	for name, p := range pods(t, o.ns) {
		if !before[name].ready() && p.Metadata.UID == before[name].Metadata.UID {
			deletePods(t, o.ns, name)
		}
	}
	o.awaitAvailable(t)
}

// chooseForEmptyVolumes takes step 1 of lossSection in a new shell. Step 3 must refuse until step 2 has succeeded.
func (o *operator) chooseForEmptyVolumes(t *testing.T, snapshot string) {
	t.Helper()
	o.choice = ""
	require.Contains(t, o.run(t, "restore-list"), filepath.Base(snapshot))
	block := edit(t, o.manual.block(t, "restore-choose"), snapshotPlaceholder, snapshot)
	o.shell.succeeds(t, o.inShell(t, block))
	o.choice, _, _ = strings.Cut(block, "\n")
	zsh.refuses(t, o.ns, o.script(t, "restore-restart"), failureWord)
}

// restoreOnEmptyVolumes follows lossSection with the chart. The given members have damaged data.
func (o *operator) restoreOnEmptyVolumes(t *testing.T, snapshot string, damaged ...int) {
	t.Helper()
	o.chooseForEmptyVolumes(t, snapshot)
	once := o.manual.block(t, "restore-helm")
	printed := o.shell.succeeds(t, o.inShell(t, once+"\n"+once)) // The reader pastes twice.
	// Each block gets a new shell here, so the reader sets the printed variable.
	o.choice += "\n" + printed[strings.LastIndex(printed, "EARLIER="):]
	o.run(t, "restore-restart")
	for _, n := range damaged {
		zsh.succeeds(t, o.forMember(t, "empty-volume", n))
	}
	o.awaitAvailable(t)
	require.Contains(t, logs(t, o.ns, o.podName(0)), o.manual.code(t, lossSection, "the cluster starts"))
	o.run(t, "restore-save")
	o.run(t, "restore-finish-helm")
	require.NotContains(t, o.run(t, "restore-location"), snapshot)
	o.awaitAvailable(t)
	o.wantNoRequest(t)
	o.wantNoTerminatingClaim(t)
}

// damageLog overwrites the beginning of a member's write-ahead log.
func (o *operator) damageLog(t *testing.T, n int) {
	t.Helper()
	must(t, "shred -n 1 -s 4096 %s/data/member/wal/*.wal", claimDir(t, o.ns, "data-"+o.podName(n)))
}

// forMember returns a block for the pod with this number.
func (o *operator) forMember(t *testing.T, name string, n int) string {
	t.Helper()
	return edit(t, o.script(t, name), ` N=NUMBER`, fmt.Sprint(" N=", n))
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

// wantOnlyWrittenKeys checks that the cluster has the keys that the client remembers, and no others.
func (o *operator) wantOnlyWrittenKeys(t *testing.T) {
	t.Helper()
	o.verify(t)
	got, err := o.Get(t.Context(), "", clientv3.WithPrefix(), clientv3.WithCountOnly())
	require.NoError(t, err)
	require.Equal(t, int64(len(o.written)), got.Count)
}
