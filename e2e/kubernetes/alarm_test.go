//go:build kubernetes

package kubernetes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// The tests damage the value of one key. All values have the same length.
const (
	accountKey      = "account"
	rightValue      = "balance=100"
	wrongValue      = "balance=999"
	otherWrongValue = "balance=555"
)

func (c *client) writeAccount(t *testing.T) {
	t.Helper()
	c.fill(t, 100) // The keys then have their own pages, which no later write moves.
	eventually(t, time.Minute, "the value is written", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := c.Put(ctx, accountKey, rightValue)
		return err
	})
}

func (c *client) readAccount(t *testing.T) string {
	t.Helper()
	var got *clientv3.GetResponse
	eventually(t, time.Minute, "the value is read", func() (err error) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		got, err = c.Get(ctx, accountKey)
		return err
	})
	require.Len(t, got.Kvs, 1)
	return string(got.Kvs[0].Value)
}

// connectTo returns a client that is root. host is a Service, or POD.etcd for one member.
func (i installation) connectTo(t *testing.T, host, password string) *client {
	t.Helper()
	config := clientConfig([]string{"https://" + host + "." + i.ns + ".svc.cluster.local:2379"})
	config.Username, config.Password, config.TLS = "root", password, i.tlsConfig(t, "tls")
	return connectWith(t, i.ns, config)
}

// overwriteValue changes a value in a running member's database file, as a faulty disk could. bbolt has no checksum for it.
func (o *operator) overwriteValue(t *testing.T, n int, from, to string) {
	t.Helper()
	require.Len(t, to, len(from))
	file := filepath.Join(claimDir(t, o.ns, "data-"+o.podName(n)), "data/member/snap/db")
	var content []byte
	eventually(t, time.Minute, o.podName(n)+" has written "+from, func() (err error) {
		if content, err = os.ReadFile(file); err == nil && !bytes.Contains(content, []byte(from)) {
			return fmt.Errorf("%s lacks the value", file)
		}
		return err
	})
	db, err := os.OpenFile(file, os.O_WRONLY, 0)
	require.NoError(t, err)
	for offset := range content {
		if bytes.HasPrefix(content[offset:], []byte(from)) {
			_, err := db.WriteAt([]byte(to), int64(offset))
			require.NoError(t, err)
		}
	}
	require.NoError(t, db.Close())
}

// leader returns the number of the leader's pod. list is sorted by name.
func (o *operator) leader(t *testing.T, list memberList) int {
	t.Helper()
	var n int
	eventually(t, time.Minute, "the leader is known", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		status, err := o.Status(ctx, o.Endpoints()[0])
		if err != nil {
			return err
		}
		if n = slices.IndexFunc(list.Members, func(m member) bool { return m.ID == status.Leader }); n < 0 {
			return fmt.Errorf("the leader is %x", status.Leader)
		}
		return nil
	})
	return n
}

// TestCorruptMember repairs a corrupt leader, whose alarm names another member, with TLS and authentication.
func TestCorruptMember(t *testing.T) {
	const ns = "corrupt"
	inParallel(t, 3)
	i := newInstallation(t, ns)
	i.createTLSSecret(t)
	helm(t, ns, "install etcd deploy/helm --set tls.enabled=true,tls.existingSecret=etcd-tls,config.corrupt-check-time=15s "+withAuth(t, ns))
	allReady(t, ns, 3, 5*time.Minute)
	closedIn(t, ns)
	connectAsRoot := func(host string) *client { return i.connectTo(t, host, rootPassword) }
	o := newOperator(t, connectAsRoot("etcd-client"))
	o.writeAccount(t)
	before := o.voters(t, 3, "", memberList{})
	corrupt := o.leader(t, before)
	second, intact := (corrupt+1)%3, (corrupt+2)%3

	t.Log("Two members differ, so no majority agrees.")
	o.overwriteValue(t, corrupt, rightValue, wrongValue)
	o.overwriteValue(t, second, rightValue, otherWrongValue)
	o.awaitNoQuorum(t, 3)
	output := o.status(t)
	assert.Regexp(t, `(?s)alarm CORRUPT.*hash \d+.*unknown which member`, output)
	assert.NotRegexp(t, `etcdinit (replace|recover)`, output)
	for _, n := range []int{corrupt, intact} {
		assert.Contains(t, o.refuses(t, o.replaceCommand(t, n)), "may have the right data")
	}

	t.Log("Only the leader differs.")
	o.overwriteValue(t, second, otherWrongValue, rightValue)
	hint := "etcdinit replace " + o.podName(corrupt)
	assert.Regexp(t, `(?s)alarm CORRUPT.*`+hint, o.status(t))
	assert.Contains(t, o.refuses(t, o.script(t, "recover")), hint)
	assert.Contains(t, o.refuses(t, o.replaceCommand(t, intact)), "agrees with the majority")

	earlierPods := pods(t, ns)
	term := startInTerminal(t, o.replaceCommand(t, corrupt))
	assert.Regexp(t, o.podName(corrupt)+`  hash \d+  <- differs`, term.answer(t, claimPrompt, "data-"+o.podName(corrupt)))
	assert.Contains(t, term.exits(t, 0), o.podName(corrupt)+" is a voting member")
	allReady(t, ns, 3, 3*time.Minute)
	untouched(t, ns, earlierPods, o.podName(second), o.podName(intact))

	for n := range 3 {
		assert.Equal(t, rightValue, connectAsRoot(o.podName(n)+".etcd").readAccount(t), o.podName(n))
	}
	written := o.written
	o.client = connectAsRoot("etcd-client")
	o.written = written
	after := o.voters(t, 3, o.podName(corrupt), before)
	for _, n := range []int{second, intact} {
		assert.Equal(t, before.Members[n].ID, after.Members[n].ID, o.podName(n))
	}
	o.fill(t, 1)
	o.verify(t)
}

// failBackupJob runs the CronJob etcd-backup once. It must fail, in a single pod, whose log it returns.
func (o *operator) failBackupJob(t *testing.T) string {
	t.Helper()
	const job = "failing-backup"
	must(t, "kubectl -n %s create job %s --from=cronjob/etcd-backup", o.ns, job)
	var conditions []string
	eventually(t, 7*time.Minute, "the Job has ended", func() error {
		out, err := sh(t, "kubectl -n "+o.ns+" get job "+job+` -o jsonpath='{.status.conditions[?(@.status=="True")].type}'`)
		if conditions = strings.Fields(out); err == nil && !slices.Contains(conditions, "Failed") && !slices.Contains(conditions, "Complete") {
			return fmt.Errorf("its conditions are %v", conditions)
		}
		return err
	})
	log := must(t, "kubectl -n %s logs job/%s", o.ns, job)
	require.Contains(t, conditions, "Failed", log)
	jobPods := must(t, "kubectl -n %s get pods -l batch.kubernetes.io/job-name=%s -o name", o.ns, job)
	assert.Len(t, strings.Fields(jobPods), 1, "each retry would save another snapshot")
	return log
}

// TestWrongValueInProduction goes from the failed backup through status to replace. etcd's own checks are off, so there is no alarm.
func TestWrongValueInProduction(t *testing.T) {
	inManualNamespace(t)
	o := installProduction(t, "")
	o.awaitAvailable(t)
	readCopy := func(n int) string {
		return manualInstallation(t).connectTo(t, o.podName(n)+".etcd", must(t, "cat etcd-secrets/password")).readAccount(t)
	}
	// The warning about members that share a node also has a replace command.
	repair := regexp.MustCompile(`If they are right, repair \S+:\n +(kubectl etcdinit replace .*)`)
	o.writeAccount(t)
	saveNow(t)
	assert.NotRegexp(t, repair, o.status(t))
	before := o.voters(t, 3, "", memberList{})
	leader := o.leader(t, before)
	wrong, intact := (leader+1)%3, (leader+2)%3
	finding := "the data of " + o.podName(wrong) + " differs from the majority's"

	t.Log("A follower gets a wrong value, and keeps serving it.")
	o.overwriteValue(t, wrong, rightValue, wrongValue)
	require.Equal(t, wrongValue, readCopy(wrong))
	log := o.failBackupJob(t)
	require.Contains(t, log, finding)
	assert.Contains(t, startInTerminal(t, o.plugin("snapshot list")).exits(t, 0), snapshotName(t, log))
	allReady(t, o.ns, 3, time.Minute)

	t.Log("status shows the cause and the repair.")
	output := startInTerminal(t, o.script(t, "find-corrupt")).exits(t, 0)
	assert.Contains(t, output, "saved its last snapshot")
	assert.Contains(t, output, "saved a snapshot, but then failed: "+finding)
	assert.NotRegexp(t, `CORRUPT|etcdinit (restore|recover)`, output)
	printed := repair.FindStringSubmatch(output)
	require.NotNil(t, printed, output)
	require.Equal(t, "kubectl etcdinit replace "+o.podName(wrong)+" -n "+o.ns, printed[1])
	assert.Contains(t, o.refuses(t, o.replaceCommand(t, intact)), finding)

	t.Log("The printed command repairs the cluster while the client writes.")
	earlierPods := pods(t, o.ns)
	o.during(t, "the repair", func() {
		term := startInTerminal(t, printed[1])
		question := term.answer(t, claimPrompt, "data-"+o.podName(wrong))
		assert.Contains(t, question, "The data of "+o.podName(wrong)+" differs from that of a majority")
		assert.Regexp(t, `(?s)is a voting member.*etcdinit snapshot save`, term.exits(t, 0))
	}).keptQuorum(t)
	allReady(t, o.ns, 3, 3*time.Minute)
	untouched(t, o.ns, earlierPods, o.podName(leader), o.podName(intact))
	o.voters(t, 3, o.podName(wrong), before)
	for n := range 3 {
		assert.Equal(t, rightValue, readCopy(n), o.podName(n))
	}
	o.verify(t)

	t.Log("The failed Job no longer leads to a repair, and the next one ends the warning.")
	assert.NotRegexp(t, repair, o.status(t))
	startInTerminal(t, o.script(t, "save-after-repair")).exits(t, 0)
	saveNow(t)
	o.awaitStatus(t, "no failed backup", func(output string) bool { return !strings.Contains(output, "The latest run of the CronJob") })
}

// TestCorruptMembersByHand keeps the only member whose keys are right, which no command can identify.
func TestCorruptMembersByHand(t *testing.T) {
	const ns, intactPod = "corrupt-by-hand", "etcd-0"
	inParallel(t, 3)
	namespace(t, ns)
	helm(t, ns, "install etcd "+openChart+" --set config.corrupt-check-time=15s")
	allReady(t, ns, 3, 5*time.Minute)
	o := newOperator(t, connect(t, ns, "", service("etcd-client", ns)))
	o.writeAccount(t)
	in := func(pod, block string) string {
		return strings.Replace(edit(t, block, `\b((OTHER|INTACT)-)?POD\b`, pod), "KEY", accountKey, 1)
	}
	o.overwriteValue(t, 1, rightValue, wrongValue)
	o.overwriteValue(t, 2, rightValue, otherWrongValue)
	o.awaitNoQuorum(t, 3)
	o.awaitStatus(t, "no pod to replace", func(output string) bool { return strings.Contains(output, "unknown which member") })

	hashes := map[string]bool{}
	for n := range 3 {
		fields := must(t, "%s", in(o.podName(n), o.script(t, "hash-keys")))
		assert.Regexp(t, `"Revision" : \d+`, fields)
		hashes[regexp.MustCompile(`"Hash" : \d+`).FindString(fields)] = true
	}
	assert.Len(t, hashes, 3)
	assert.Contains(t, must(t, "%s", in(intactPod, o.script(t, "check-keys"))), rightValue)
	assert.Contains(t, must(t, "%s", in("etcd-1", o.script(t, "check-keys"))), wrongValue)
	for line := range strings.Lines(must(t, "%s", in(intactPod, o.script(t, "list-members")))) {
		if columns := strings.Split(line, ", "); columns[2] != intactPod {
			remove := edit(t, o.forMember(t, "remove-member", 0), "MEMBER-ID", columns[0])
			eventually(t, time.Minute, columns[2]+" is removed", func() error {
				_, err := sh(t, remove)
				if err != nil && strings.Contains(err.Error(), "member not found") { // An earlier attempt has only timed out.
					return nil
				}
				return err
			})
		}
	}
	eventually(t, time.Minute, "the alarm is cleared", func() error {
		_, err := sh(t, in(intactPod, o.script(t, "disarm")))
		return err
	})
	eventually(t, time.Minute, intactPod+" is ready", func() error {
		if !pods(t, ns)[intactPod].ready() {
			return errors.New("it is not ready")
		}
		return nil
	})
	for _, pod := range []string{"etcd-1", "etcd-2"} {
		term := startInTerminal(t, in(pod, o.script(t, "replace-corrupt")))
		assert.Contains(t, o.confirm(t, term), pod+" is no longer a member")
		term.exits(t, 0)
	}

	allReady(t, ns, 3, 3*time.Minute)
	for n := range 3 {
		assert.Contains(t, must(t, "%s", in(o.podName(n), o.script(t, "check-keys"))), rightValue)
	}
	o.verify(t)
}
