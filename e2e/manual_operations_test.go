//go:build e2e

package e2e

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

const operationsPage = "../docs/operations.md"

// service is what the shipped etcd.service runs. The lab has no systemd.
const service = "set -a; . /etc/etcd/etcdinit.env\netcdinit exec -- etcd --config-file /etc/etcd/etcd.yaml"

// settings gives every machine the file that the units and the commands without flags read.
func (m *machines) settings(text string) {
	for _, h := range m.all {
		h.Write("machine/etc/etcd/etcdinit.env", text)
	}
}

// TestOperationsMembers runs the tasks of docs/operations.md that change members: a stock cluster is
// adopted, gets a new machine, grows, shrinks, and goes back to stock etcd.
func TestOperationsMembers(t *testing.T) {
	t.Parallel()
	p, m := pagetest.Read(t, operationsPage), newMachines(t, 6)
	m.Setenv("ETCDINIT_REPLACE_AFTER", "2s")
	m.settings("ETCDINIT_SIZE=3\n")
	check, first := p.Block("check"), m.hosts[0]

	var initial []string
	for _, h := range m.hosts {
		initial = append(initial, fmt.Sprintf("%s=http://%s:2380", h.Name, h.Addr4()))
	}
	own := func(h *lab.Host) string {
		return fmt.Sprintf("name: %s\nadvertise-client-urls: http://%s:2379\n", h.Name, h.Addr4())
	}
	for _, h := range m.hosts {
		h.Write("stock.yaml", strings.Replace(m.config, "discovery-srv: example.org", "initial-cluster: "+strings.Join(initial, ","), 1)+
			own(h)+fmt.Sprintf("initial-advertise-peer-urls: http://%s:2380\n", h.Addr4()))
		m.launch(h, "etcd --config-file stock.yaml")
	}
	m.await("etcdctl put greeting hello")
	m.await("etcdctl endpoint health --cluster")
	ids := m.memberIDs()
	for _, h := range m.hosts {
		m.await(strings.NewReplacer("MEMBER-ID", ids[h.Name], "etcd-1", h.Name).Replace(p.Block("update")))
	}
	for _, h := range m.hosts {
		m.stop(h)
		h.Write("machine/etc/etcd/etcd.yaml", m.config+own(h))
		m.launch(h, p.Block("start"))
		m.await(check)
	}
	if got := m.memberIDs(); !maps.Equal(got, ids) {
		t.Fatalf("the adoption changed the members from %v to %v", ids, got)
	}

	fresh := m.all[5]
	fresh.Name = m.all[2].Name
	m.stop(m.all[2])
	m.all[2] = fresh
	m.publish(m.all[:3])
	m.sh(fresh, p.Block("replace"))
	m.launch(fresh, service)
	m.await(check)
	m.wantGreeting(fresh)
	if m.memberIDs()[fresh.Name] == ids[fresh.Name] {
		t.Fatal("the new machine has the old member's ID")
	}

	m.publish(m.all[:5])
	m.Each(m.all[:5], func(h *lab.Host) { m.sh(h, p.Block("grow")) })
	m.Each(m.all[3:5], func(h *lab.Host) { m.launch(h, "export ETCDINIT_IF_RUNNING=join\n"+service) })
	m.await(check)

	m.publish(m.all[:3])
	m.Each(m.hosts, func(h *lab.Host) { m.sh(h, p.Block("smaller")) })
	m.sh(first, p.Block("shrink"))
	m.await(check)

	m.stop(fresh)
	m.launch(fresh, p.Block("leave"))
	m.wantGreeting(fresh)
	m.await(check)
	// The tests below run these, except the last two, which e2e/systemd runs.
	p.WantAllRun("peers-healthy", "https", "certificate", "trust", "distrust", "password", "auth", "defrag", "quota", "restart", "retire")
}

// memberIDs returns the ID of each member by its name.
func (m *machines) memberIDs() map[string]string {
	m.t.Helper()
	ids := map[string]string{}
	for line := range strings.Lines(m.await("etcdctl member list")) {
		fields := strings.Split(line, ", ")
		ids[fields[2]] = fields[0]
	}
	return ids
}

// TestOperationsPeerTLS moves a cluster from http to peer TLS while a client writes.
func TestOperationsPeerTLS(t *testing.T) {
	t.Parallel()
	t.Run("SRV records", func(t *testing.T) {
		turnOnPeerTLS(t, newMachines(t, 3))
	})
	t.Run("initial-cluster", func(t *testing.T) {
		m := newMachines(t, 3)
		var list []string
		for _, h := range m.hosts {
			list = append(list, h.Name+"="+m.URL(h, 2380))
		}
		for _, h := range m.hosts {
			own := fmt.Sprintf("name: %s\ninitial-advertise-peer-urls: %s\nadvertise-client-urls: %s\ninitial-cluster: %s",
				h.Name, m.URL(h, 2380), m.URL(h, 2379), strings.Join(list, ","))
			h.Write("machine/etc/etcd/etcd.yaml", strings.Replace(m.config, "discovery-srv: example.org", own, 1))
		}
		turnOnPeerTLS(t, m)
	})
}

// writeUntilStopped writes new keys until the file stop exists, and appends the acknowledged ones to the file acked.
const writeUntilStopped = `until [ -e stop ]; do
	n=$((n + 1))
	if etcdctl --endpoints=etcd-1.example.org:2379,etcd-2.example.org:2379,etcd-3.example.org:2379 put w/$n x; then echo w/$n >>acked; fi
	sleep 0.1
done`

func turnOnPeerTLS(t *testing.T, m *machines) {
	t.Helper()
	const config = "machine/etc/etcd/etcd.yaml"
	p, first := pagetest.Read(t, operationsPage), m.hosts[0]
	m.settings("ETCDINIT_SIZE=3\n")
	m.Each(m.hosts, func(h *lab.Host) { m.launch(h, service) })
	m.await(p.Block("check"))
	ids := m.memberIDs()
	first.Write("acked", "")
	writer := first.Start("sh", "-c", writeUntilStopped)
	restart := func(h *lab.Host) {
		m.stop(h)
		// The other two must be a quorum, whichever schemes they have. One write may have been under way.
		m.await(fmt.Sprintf("[ $(wc -l <acked) -ge %d ]", strings.Count(first.Read("acked"), "\n")+2))
		m.launch(h, service)
		m.await(p.Block("peers-healthy"))
	}

	m.UpdateCoreDNS(m.dns, m.Zone(m.hosts).SRV("_etcd-server-ssl", 2380, m.hosts...))
	ca := m.NewCA("peers")
	for _, h := range m.hosts {
		cert, key := ca.Issue([]string{m.zone.FQDN(h)}, nil)
		h.Write("machine/etc/etcd/tls/ca.crt", ca.PEM())
		h.Write("machine/etc/etcd/tls/tls.crt", cert)
		h.Write("machine/etc/etcd/tls/tls.key", key)
		h.Write(config, h.Read(config)+p.All("yaml")[0].Text+"\n")
		restart(h)
	}
	for _, h := range m.hosts {
		h.Write(config, strings.ReplaceAll(h.Read(config), "peer-urls: http:", "peer-urls: https:"))
		m.await(strings.NewReplacer("MEMBER-ID", ids[h.Name], "etcd-1", h.Name).Replace(p.Block("https")))
		restart(h)
	}
	m.UpdateCoreDNS(m.dns, lab.NewZone("example.org", time.Minute).SRV("_etcd-server-ssl", 2380, m.hosts...).Addrs(m.hosts...))
	for _, h := range m.hosts {
		h.Write(config, strings.ReplaceAll(h.Read(config), "=http:", "=https:"))
	}
	m.await(p.Block("check"))

	first.Write("stop", "")
	writer.Wait(time.Minute)
	if got := m.memberIDs(); !maps.Equal(got, ids) {
		t.Errorf("the members have changed from %v to %v", ids, got)
	}
	for _, h := range m.hosts {
		stored := written(t, h)
		for key := range strings.FieldsSeq(first.Read("acked")) {
			if !stored[key] {
				t.Errorf("%s lacks the acknowledged key %s", h.Name, key)
			}
		}
	}
}

// maintenance is a cluster with mutual TLS, for the other tasks of docs/operations.md.
type maintenance struct {
	*machines

	page  *pagetest.Page
	check string
}

// TestOperationsMaintenance upgrades a cluster, rotates its certificates and its CA, turns on
// authentication, and recovers from a full quota.
func TestOperationsMaintenance(t *testing.T) {
	onlyInMatrix(t)
	m := &maintenance{machines: newMachines(t, 3), page: pagetest.Read(t, operationsPage)}
	m.check = m.page.Block("check")
	m.TLS = true
	m.publish(m.all)
	const files = "{cert-file: /etc/etcd/tls/tls.crt, key-file: /etc/etcd/tls/tls.key, " +
		"trusted-ca-file: /etc/etcd/tls/ca.crt, client-cert-auth: true}\n"
	config := strings.ReplaceAll(m.config, "http:", "https:") + "quota-backend-bytes: 8388608\n" +
		"client-transport-security: " + files + "peer-transport-security: " + files
	m.settings("ETCDINIT_SIZE=3\n")
	for name, file := range map[string]string{"CACERT": "ca.crt", "CERT": "tls.crt", "KEY": "tls.key"} {
		m.Setenv("ETCDCTL_"+name, "/etc/etcd/tls/"+file)
	}
	ca := m.NewCA("old")
	m.Each(m.hosts, func(h *lab.Host) {
		h.Write("machine/etc/etcd/etcd.yaml", config)
		h.Write("machine/etc/etcd/tls/ca.crt", ca.PEM())
		m.certify(h, ca, time.Now().AddDate(0, 1, 0))
		m.install(h, "3.5")
		m.launch(h, m.page.Block("start"))
	})
	m.await(m.check)
	m.sh(m.hosts[0], "etcdctl put greeting hello")

	m.upgrade()
	m.rotate(ca)
	m.authenticate()
	m.fillQuota()
	m.wantGreeting(m.hosts[2])
}

func (m *maintenance) install(h *lab.Host, version string) {
	m.sh(h, "install "+filepath.Dir(m.Tool("etcd-"+version+"/etcd"))+"/etcd /usr/local/bin/")
}

func (m *maintenance) certify(h *lab.Host, ca *lab.CA, until time.Time) {
	cert, key := ca.Issue([]string{m.zone.FQDN(h), "localhost", "127.0.0.1"}, func(c *x509.Certificate) { c.NotAfter = until })
	h.Write("tls.crt", cert)
	h.Write("tls.key", key)
	m.sh(h, m.page.Block("certificate"))
}

// roll changes and restarts one member at a time.
func (m *maintenance) roll(change func(h *lab.Host)) {
	for _, h := range m.hosts {
		change(h)
		m.stop(h)
		m.launch(h, m.page.Block("start"))
		m.await(m.check)
	}
}

func (m *maintenance) upgrade() {
	last := m.hosts[2]
	m.stop(last)
	m.install(last, "3.7")
	if got := last.WantStatus(20, "sh", "-ec", m.page.Block("start")); !strings.Contains(got.Stderr, "etcd-too-new") {
		m.t.Fatalf("a skipped minor: %s", got.Stderr)
	}
	m.install(last, "3.5")
	m.launch(last, m.page.Block("start"))
	m.await(m.check)

	m.roll(func(h *lab.Host) { m.install(h, "3.6") })
	m.await(`[ "$(etcdctl endpoint status --cluster -w fields | grep -c '"StorageVersion" : "3.6')" = 3 ]`)
}

func (m *maintenance) rotate(ca *lab.CA) {
	until := time.Now().AddDate(1, 0, 0).UTC()
	m.Each(m.hosts, func(h *lab.Host) { m.certify(h, ca, until) })
	if out := m.await(m.check + " -o json"); strings.Count(out, until.Format(time.DateOnly)) < len(m.hosts) {
		m.t.Fatalf("without a restart, not every member has the new certificate:\n%s", out)
	}

	ca = m.NewCA("new")
	m.roll(func(h *lab.Host) {
		h.Write("new-ca.crt", ca.PEM())
		m.sh(h, m.page.Block("trust"))
	})
	m.Each(m.hosts, func(h *lab.Host) { m.certify(h, ca, until) })
	m.roll(func(h *lab.Host) { m.sh(h, m.page.Block("distrust")) })
}

func (m *maintenance) authenticate() {
	first := m.hosts[0]
	first.Write("machine/etc/etcd/root-password", "correct horse\n")
	m.sh(first, m.page.Block("password"))
	m.sh(first, m.page.Block("auth"))
	m.sh(first, m.page.Block("auth"))
	if got := first.Run("sh", "-ec", "etcdctl get greeting"); got.Status == 0 {
		m.t.Fatal("a client without a user can still read")
	}
	m.await(m.check)
}

func (m *maintenance) fillQuota() {
	first := m.hosts[0]
	const asRoot = "export ETCDCTL_USER='root:correct horse'; "
	first.Write("megabyte", strings.Repeat("x", 1<<20))
	out := m.sh(first, asRoot+"for i in $(seq 50); do etcdctl put filler <megabyte 2>&1 || break; done")
	if !strings.Contains(out, "database space exceeded") {
		m.t.Fatalf("the quota is not full: %s", out)
	}
	m.sh(first, asRoot+"etcdctl get greeting; etcdctl del filler")

	var report struct {
		Alarms []struct {
			Commands []string `json:"commands"`
		} `json:"alarms"`
	}
	out = first.WantStatus(34, "sh", "-ec", m.check+" -o json").Stdout
	if err := json.Unmarshal([]byte(out), &report); err != nil || len(report.Alarms) != 1 || len(report.Alarms[0].Commands) != 1 {
		m.t.Fatalf("want one alarm with one command: %v\n%s", err, out)
	}
	m.sh(first, m.page.Block("quota"))
	m.await(m.check)
	m.sh(first, report.Alarms[0].Commands[0])
	m.await(m.check)
	m.Setenv("ETCDCTL_USER", "root:correct horse")
	m.sh(first, "etcdctl put filler <megabyte")
	if out = m.sh(first, m.page.Block("defrag")+" --min-free 0"); strings.Count(out, "defragmented\n") != 3 {
		m.t.Errorf("want three defragmented members:\n%s", out)
	}
}
