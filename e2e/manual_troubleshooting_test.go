//go:build e2e

package e2e

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

func TestTroubleshootingPage(t *testing.T) {
	t.Parallel()
	page := pagetest.Read(t, "../docs/troubleshooting.md")
	c := newCluster(t, shape{size: 1, family: "4"})
	c.resize(c.Nodes("etcd-", 1, 3))
	c.CoreDNS(c.dns, c.zone)
	c.Each(c.hosts, func(h *lab.Host) { h.MustRun(etcdinit, c.initArgs()...) })
	c.start(lab.Newest)

	c.hosts[0].Put("key", "value")
	var written string
	for command := range strings.SplitSeq(page.Block("new-revision"), "&&") {
		written = c.hosts[0].Etcdctl(strings.Fields(command)[1:]...)
	}
	revision := strconv.FormatInt(c.SameHash(c.hosts...), 10)
	assert.Contains(t, written, `"Revision" : `+revision+"\n")
	compare := strings.ReplaceAll(page.Block("compare"), "REVISION", revision)
	var hashes []string
	for _, line := range printedHash.FindAllStringSubmatch(c.hosts[0].Etcdctl(strings.Fields(compare)[1:]...), -1) {
		hashes = append(hashes, line[1])
	}
	assert.Len(t, hashes, len(c.hosts))
	assert.Len(t, slices.Compact(hashes), 1)
}

func TestManualSetsUpEtcdctlForKubeadm(t *testing.T) {
	t.Parallel()
	c, _ := newUncheckedCluster(t, lab.Newest, shape{tls: true})
	h := c.hosts[0]
	h.Write("kubeadm/ca.crt", h.Read("pki/ca.crt"))
	h.Write("kubeadm/healthcheck-client.crt", h.Read("pki/member.crt"))
	h.Write("kubeadm/healthcheck-client.key", h.Read("pki/member.key"))
	setup := pagetest.Read(t, "../docs/troubleshooting.md").Block("kubeadm-etcdctl")
	setup = strings.Replace(setup, "/etc/kubernetes/pki/etcd", c.Home+"/kubeadm", 1)

	assert.Contains(t, h.MustRun("/bin/sh", "-c", c.path(lab.Newest)+setup+"\netcdctl --endpoints "+h.Endpoint()+" get account"), rightValue)
}

// One voter is wrong, one is lost, and an alarm is active. Only the first has the right data.
func TestManualRemovesMembersByHand(t *testing.T) {
	t.Parallel()
	page := pagetest.Read(t, "../docs/troubleshooting.md")
	c, procs := newUncheckedCluster(t, lab.Newest, shape{})
	right, wrong, lost := c.hosts[0], c.hosts[1], c.hosts[2]
	c.moveLeader(right)
	c.overwriteValue(wrong, "balance=999")
	raiseCorruptAlarm(t, right)
	awaitMemberChanges()
	procs[2].Kill()
	assert.Equal(t, rightValue, right.Get("account"))

	for _, h := range []*lab.Host{lost, wrong} {
		right.Etcdctl(strings.Fields(strings.Replace(page.Block("remove-by-hand"), "ID", c.idOf(right, h), 1))[1:]...)
	}
	right.Etcdctl(strings.Fields(page.Block("disarm"))[1:]...)
	c.rejoinAsPrinted(wrong, procs[1], lab.Newest)

	right.Put("after", "the repair")
	assert.Equal(t, rightValue, wrong.Get("account"))
}

// The repair under "Status 31" must keep every key of a single member whose database is unreadable.
func TestManualRebuildsUnreadableDatabase(t *testing.T) {
	t.Parallel()
	steps := pagetest.ReadSection(t, "../docs/troubleshooting.md#status-31")
	c := newCluster(t, shape{size: 1, family: "4"})
	c.CoreDNS(c.dns, c.zone)
	h := c.hosts[0]
	h.MustRun(etcdinit, c.initArgs()...)
	etcd := c.start(lab.Newest)[0]
	h.Put("key", "value")
	etcd.Kill()
	db := c.Home + "/data/" + steps.Inline("member/snap/db")
	fault := diskFault{calls: "openat", file: db}
	verify := strings.Replace(steps.Inline("etcdinit verify"), "etcdinit", etcdinit, 1) + " --data-dir " + c.Home + "/data"
	h.WantStatus(31, "sh", "-c", fault.around(verify))

	h.MustRun("mv", db, filepath.Join(filepath.Dir(db), steps.Inline("db.damaged")))
	h.MustRun("sh", "-c", verify)
	h.MustRun(etcdinit, c.initArgs()...)
	c.start(lab.Newest)

	assert.Equal(t, "value", h.Get("key"))
}
