//go:build e2e

package e2e

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// service is what the shipped etcd.service runs. The lab has no systemd.
const service = "set -a; . /etc/etcd/etcdinit.env\netcdinit exec -- etcd --config-file /etc/etcd/etcd.yaml"

// settings gives every machine the file that the units and the commands without flags read.
func (m *machines) settings(text string) {
	for _, h := range m.hosts {
		h.Write("machine/etc/etcd/etcdinit.env", text)
	}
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
		turnOnPeerTLS(t, newMachines(t))
	})
	t.Run("initial-cluster", func(t *testing.T) {
		m := newMachines(t)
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
