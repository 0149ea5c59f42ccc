//go:build e2e

package e2e

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

const prefixSection = copyPage + "#bring-back-a-deleted-prefix"

// These phrases are in the output of the first step.
const (
	historyBegins = "The history begins there"
	searchStopped = "The search has stopped"
)

// findDeletions returns the commands of the first step, with shorter waits. They ignore errors, as the reader's shell does.
func (a *admin) findDeletions(steps *pagetest.Section) string {
	return pasted(a.fill(a.fill(steps.Block("deletions"), "timeout 10", "timeout 3"), "timeout 30", "timeout 3"))
}

// awaitListed repeats a search until it prints the text, and returns its whole output.
func (a *admin) awaitListed(search, text string, h *lab.Host) string {
	a.t.Helper()
	return a.await("{\n"+search+"\n} >found; cat found; grep -qF '"+text+"' found", h)
}

// readHistory returns the commands of the second step, in a shell that has the first step's prefix.
func (a *admin) readHistory(steps *pagetest.Section, revision string) string {
	setPrefix, _, _ := strings.Cut(steps.Block("deletions"), "\n")
	return setPrefix + "\n" + a.fill(steps.Block("from-history"), "REVISION", revision)
}

// startForeignEtcd starts a single etcd whose certificates have other names than the manual's, as on Autobase's hosts.
// It returns the line that "etcdctl as root" then prescribes.
func (a *admin) startForeignEtcd(steps *pagetest.Section, h *lab.Host) string {
	a.installPrograms(h)
	a.run("etcdinit cert members 127.0.0.1", h)
	export, _, _ := strings.Cut(steps.Block("etcdctl"), "\n")
	var settings []string
	for _, file := range []struct{ variable, printed, actual string }{
		{"ETCD_TRUSTED_CA_FILE", "ca.crt", "ca.pem"}, {"ETCD_CERT_FILE", "tls.crt", "server.pem"}, {"ETCD_KEY_FILE", "tls.key", "server.key"},
	} {
		a.run(inSecrets("mv "+file.printed+" "+file.actual), h)
		settings = append(settings, steps.Inline(file.variable)+"=etcd-secrets/"+file.actual)
		export = a.fill(export, "/etc/etcd/tls/"+file.printed, "etcd-secrets/"+file.actual)
	}
	const etcd = " etcd --client-cert-auth --listen-client-urls https://127.0.0.1:2379 --advertise-client-urls https://127.0.0.1:2379"
	a.keepRunning(strings.Join(settings, " ")+etcd, h)
	a.await(export+"\netcdctl put /app/orders-total new", h)
	return export + "\n"
}

func TestManualBringsBackAPrefixFromHistory(t *testing.T) {
	t.Parallel()
	for _, minor := range minors("3.4", "3.7") {
		t.Run(minor, func(t *testing.T) {
			a := &admin{site: newSite(t, hostSetup{minor: minor, umask: "022", binDir: "/usr/bin"}), t: t}
			a.bringBackFromHistory(a.members[0])
		})
	}
}

func (a *admin) bringBackFromHistory(h *lab.Host) {
	steps := a.read(prefixSection)
	export := a.startForeignEtcd(steps.Follow("install-systemd.md#etcdctl-as-root"), h)
	run := func(commands string) string { return a.run(export+commands, h) }
	revision := func() string { return a.find(`"Revision" : (\d+)`, run("etcdctl get any -w fields")) }
	stored := func() map[string]string {
		var response struct{ Kvs []struct{ Key, Value []byte } }
		require.NoError(a.t, json.Unmarshal([]byte(run("etcdctl get --prefix '' -w json")), &response))
		values := map[string]string{}
		for _, kv := range response.Kvs {
			values[string(kv.Key)] = string(kv.Value)
		}
		return values
	}

	var allBytes []byte
	for b := range 256 {
		allBytes = append(allBytes, byte(b))
	}
	want := map[string]string{"/app/orders-total": "new"}
	var puts strings.Builder
	for name, value := range map[string]string{
		"": "the prefix itself", "empty": "", "dash": "--lease=1", "newlines": "\na\n\n", "spaces": "  a  b ", "ü": "\u00a0\ufffd",
		"line\n": "\n\"Lease\" : 1\n", `") = "1`: `'$(false)' %s \n\`, "again": "old", "large": strings.Repeat("\x00x", 100_000),
		string(allBytes): string(allBytes),
	} {
		want["/app/orders/"+name] = value
		fmt.Fprintf(&puts, "put -- %q %q\n", "/app/orders/"+name, value)
	}
	h.Write("puts", "\n"+puts.String()+"\n\n")
	run(`etcdctl put /app/orders/gone v; etcdctl del /app/orders/gone; etcdctl txn <puts`)
	require.Equal(a.t, want, stored())
	run(`etcdctl put /app/orders/lock holder --lease "$(etcdctl lease grant 3600 | cut -d ' ' -f 2)"`)
	lastWrite := revision()
	run("etcdctl del --prefix /app/orders/")
	deleted := revision()
	run("etcdctl put /app/orders/again new")
	want["/app/orders/again"] = "new"

	listed := `12 "ModRevision" : ` + deleted
	search := export + a.findDeletions(steps)
	found := a.awaitListed(search, listed, h)
	require.Contains(a.t, found, "Searching from revision 1, when the prefix had 0 keys.")
	require.Contains(a.t, found, ` 1 "ModRevision" : `)
	require.NotContains(a.t, found, historyBegins)
	run("etcdctl compact " + lastWrite)
	found = a.awaitListed(search, listed, h)
	require.Contains(a.t, found, "revision "+lastWrite+", when the prefix had 12 keys. "+steps.Inline(historyBegins))
	require.Equal(a.t, 1, strings.Count(found, "ModRevision"), found)

	a.t.Log("a search that runs out of time shows that the history has the keys, and one that cannot connect fails")
	const noTime = `timeout() { [[ $* = *--prefix* ]] || command timeout "$@"; }` + "\n"
	found = a.awaitListed(noTime+search, searchStopped, h)
	require.Contains(a.t, found, "when the prefix had 12 keys")
	require.NotContains(a.t, found, "ModRevision")
	a.wantRefusal(export+"unset ETCDCTL_{CERT,KEY}\n"+a.findDeletions(steps), h)

	writeBack := steps.Block("write-back")
	a.wantRefusal(export+writeBack, h)
	require.Equal(a.t, "\"Count\" : 12\n", run(a.readHistory(steps, deleted)))
	require.Equal(a.t, "600\n", run("stat -c %a deleted-keys"))

	a.t.Log("a compaction and a second paste must not destroy the file")
	run("etcdctl compact " + revision())
	a.wantRefusal(export+a.readHistory(steps, deleted), h)
	compacted := a.try(export+"mkdir later; cp -r etcd-secrets later; cd later\n"+a.readHistory(steps, deleted), h)
	require.Contains(a.t, compacted.Stderr, steps.Inline("has been compacted"))
	require.Contains(a.t, compacted.Stdout, "FAILED")
	require.Contains(a.t, a.awaitListed(search, historyBegins, h), "when the prefix had 1 keys", "only the recreated key is left")

	a.t.Log("a truncated file, and a connection that fails after three writes")
	a.wantRefusal(export+"head -n 30 deleted-keys >later/deleted-keys; cd later\n"+writeBack, h)
	require.Len(a.t, stored(), 2)
	// etcdctl txn has no timeout of its own, and waits forever for a server that rejects the connection.
	const failLater = `timeout() { echo >>calls
		test "$(wc -l <calls)" -le 3 || { unset ETCDCTL_{CERT,KEY}; set -- 1 "${@:2}"; }; command timeout "$@"; }`
	a.wantRefusal(export+failLater+"\n"+writeBack, h)
	partial := stored()
	require.Greater(a.t, len(partial), 2)

	report := []string{`had a lease: "/app/orders/lock"`, "Done", ""}
	for key := range partial {
		if key != "/app/orders-total" {
			report = append(report, "exists: "+strconv.Quote(key))
		}
	}
	require.ElementsMatch(a.t, report, strings.Split(run(writeBack), "\n"))
	require.Equal(a.t, want, stored())

	finished := revision()
	run(writeBack)
	require.Equal(a.t, finished, revision(), "a second paste writes nothing")
}

// etcd replays at most 10,000 revisions a second, so a search from the beginning of this history never reaches the deletion.
func TestManualFindsADeletionInALongHistory(t *testing.T) {
	t.Parallel()
	const revisions, keys = 320_000, 100
	a := &admin{site: newSite(t, hostSetup{minor: lab.Newest, umask: "022", binDir: "/usr/bin"}), t: t}
	h := a.members[0]
	a.installPrograms(h)
	writeHistory(t, h.Path("history/member/snap/db"), "/app/orders/", revisions, keys)
	a.keepRunning("etcd --data-dir history", h)
	a.await("etcdctl get any", h)
	deleted := a.find(`"Revision" : (\d+)`, a.run("etcdctl del --prefix /app/orders/ -w fields", h))
	require.Equal(t, strconv.Itoa(revisions+2), deleted)
	steps := a.read(prefixSection)

	found := a.awaitListed(pasted(steps.Block("deletions")), `100 "ModRevision" : `+deleted, h)

	require.Contains(t, found, "Searching from revision 300002, when the prefix had 100 keys.")
	require.NotContains(t, found, steps.Inline(historyBegins))
	require.Equal(t, "\"Count\" : 100\n", a.run(a.readHistory(steps, deleted), h))
}

// writeHistory creates a database in which each revision after the first updates one of the keys. Requests would take minutes.
func writeHistory(t *testing.T, path, prefix string, revisions, keys int64) {
	t.Helper()
	const first = 2 // An empty etcd is at revision 1.
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	db, err := bolt.Open(path, 0o600, nil)
	require.NoError(t, err)
	err = db.Update(func(tx *bolt.Tx) error {
		bucket, err := tx.CreateBucket([]byte("key"))
		for i := int64(0); i < revisions && err == nil; i++ {
			var record []byte
			record, err = proto.Marshal(&mvccpb.KeyValue{
				Key: fmt.Append(nil, prefix, i%keys), Value: []byte("order"),
				CreateRevision: first + i%keys, ModRevision: first + i, Version: i/keys + 1,
			})
			revision := append(binary.BigEndian.AppendUint64(nil, uint64(first+i)), "_\x00\x00\x00\x00\x00\x00\x00\x00"...)
			err = errors.Join(err, bucket.Put(revision, record))
		}
		return err
	})
	require.NoError(t, errors.Join(err, db.Close()))
}

func TestManualBringsBackAPrefix(t *testing.T) {
	t.Parallel()
	followManual(t, productionSetup, []manualTask{{"deleted prefix", (*admin).bringBackPrefix}})
}

// bringBackPrefix deletes a prefix that has changed since the last snapshot. It recovers the keys from the history, and
// after a second deletion and a compaction from that snapshot.
func (a *admin) bringBackPrefix() {
	first := a.members[0]
	inProduction := func(commands string) string { return a.run(a.asEtcdRoot(commands), first) }
	values := func() []string {
		return strings.Fields(inProduction("etcdctl get --prefix /app/orders/ --print-value-only"))
	}
	inProduction("for n in 1 2; do etcdctl put /app/orders/$n old-$n; done")
	snapshot := a.saveSnapshot()
	inProduction("for n in 2 3; do etcdctl put /app/orders/$n new-$n; done; etcdctl del --prefix /app/orders/")
	a.saveSnapshot()

	steps := a.read(prefixSection)
	listed := a.awaitListed(a.asEtcdRoot(a.findDeletions(steps)), "ModRevision", first)
	a.wantSample(steps, listed, "Searching from revision", "when the prefix had", `3 "ModRevision" :`, searchStopped)
	inProduction(a.readHistory(steps, a.find(` : (\d+)`, listed)))
	require.Equal(a.t, "Done\n", inProduction(steps.Block("write-back")))
	require.Equal(a.t, []string{"old-1", "new-2", "new-3"}, values())

	deleted := a.find(`"Revision" : (\d+)`, inProduction("rm deleted-keys; etcdctl del --prefix /app/orders/ -w fields"))
	inProduction("etcdctl compact " + deleted)
	a.wantRefusal(a.asEtcdRoot(a.readHistory(steps, deleted)), first)
	a.copySecrets(steps.Inline("root-password"), a.desk)
	drill := steps.Follow("backup.md#a-restore-drill").Block("drill")
	a.keepRunning(a.fill(drill, steps.Inline(exampleLocation), snapshot), a.desk)
	require.Equal(a.t, "\"Count\" : 2\n", a.await(steps.Block("from-snapshot"), a.desk))
	a.copyFiles(steps.Inline("deleted-keys"), a.desk, first)
	require.Equal(a.t, "Done\n", inProduction(steps.Block("write-back")))
	require.Equal(a.t, []string{"old-1", "old-2"}, values())
}

func TestManualRefreshesStaging(t *testing.T) {
	t.Parallel()
	production, staging := installSite(t, productionSetup), installSite(t, productionSetup)
	steps := staging.read(copyPage + "#refresh-staging-from-production")
	encryption := steps.Follow("backup.md#encryption")
	for _, a := range []*admin{production, staging} {
		a.run(encryption.Block("key"), a.desk)
		a.copySecrets("backup-key.txt", a.members...)
		a.run(encryption.Block("encrypt"), a.members...)
	}
	production.put("from production")
	staging.put("from staging")
	staging.saveSnapshot()
	first := staging.members[0]

	recipient := staging.find(steps.Inline("ETCDINIT_AGE_RECIPIENT")+`=(\w+)`, staging.run("cat /etc/etcd/etcdinit.env", first))
	reEncrypt := production.fill(production.fill(steps.Block("re-encrypt"), "FILE", production.saveSnapshot()), "RECIPIENT", recipient)
	archive := production.run(inSecrets(reEncrypt+"\ntar -c production.db"), production.desk)
	require.NotContains(t, archive, "from production")
	staging.unpack(archive, staging.members...)
	staging.run(steps.Block("place"), staging.members...)

	request := func(cluster string) string { return staging.fill(steps.Block("request"), "CLUSTER-ID", cluster) }
	production.wantRefusal(request(production.clusterID()), production.members[0])
	oldID := staging.clusterID()
	staging.run(request(oldID), first)
	staging.await(steps.Inline("systemctl status etcd --full")+" | grep '"+steps.Inline("ready to restore")+"'", first)
	staging.run(request(oldID), staging.members[1:]...)
	for _, h := range staging.members {
		staging.await("CLUSTER="+oldID+"\n"+steps.Block("restored"), h)
	}

	enable, setPassword := steps.Inline("etcdinit auth enable"), steps.Block("own-password")
	require.Contains(t, staging.try(enable, first).Stderr, "root has another password")
	staging.run(steps.Inline("etcdinit cert client root"), staging.desk)
	staging.copySecrets("root.crt root.key", first, production.members[0])
	production.wantRefusal(setPassword, production.members[0])
	staging.run("cp /etc/etcd/root-password good-password", first)
	staging.wantBadPasswordsRefused("/etc/etcd/root-password", setPassword)
	staging.run("cp good-password /etc/etcd/root-password", first)
	staging.run(staging.asEtcdRoot(setPassword), first) // The variables of an earlier task must do no harm.

	staging.run(enable, first)
	staging.awaitHealthy()
	nextRefresh := staging.try("CLUSTER="+staging.clusterID()+"\n"+steps.Block("restored"), first)
	require.NotZero(t, nextRefresh.Status, "the next refresh must not take this one's log line for its own")
	snapshot := staging.saveSnapshot()
	require.Contains(t, snapshot, ".age")
	staging.run(steps.Block("finish"), staging.members...)
	staging.run(steps.Follow("recovery.md#delete-the-old-data").Block("delete-old"), staging.members...)

	staging.restartAll()
	require.Equal(t, []string{"from production"}, staging.keys(first, "from "))
	staging.writeAsClient()
	require.Contains(t, staging.run(staging.read(backupPage+"#check-a-snapshot").Block("status"), first), snapshot)
	staging.testSnapshotService(staging.read(backupPage + "#schedule"))
}
