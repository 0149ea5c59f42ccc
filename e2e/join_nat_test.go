//go:build e2e

package e2e

import (
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// Behind a published port, a member's connections to its own peer URL come from the gateway, and its peer certificate
// covers neither that address nor loopback. Both remedies in docs/add-to-unit.md must turn a replacement into a voter.
func TestReplacementBehindPublishedPort(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"127.0.0.1", "etcdinit promote --no-verify"} {
		t.Run(remedy, func(t *testing.T) {
			t.Parallel()
			pagetest.ReadSection(t, "../docs/add-to-unit.md#if-the-unit-starts-a-container").Inline(remedy)
			c := newCluster(t, shape{size: 3, family: "4", tls: true})
			ca := c.PKI(c.hosts, c.zone)
			c.CoreDNS(c.dns, c.zone)
			c.init()
			procs := c.start(lab.Newest)
			voter, lost := c.hosts[0], c.hosts[2]
			lostID := c.idOf(voter, lost)
			procs[2].Kill()
			lost.Wipe("data")

			certify := func(names ...string) {
				cert, key := ca.Issue(append(names, c.zone.FQDN(lost), c.zone.Origin), nil)
				lost.Write("pki/member.crt", cert)
				lost.Write("pki/member.key", key)
			}
			certify()
			const gateway = "198.51.100.1"
			own := lost.Addr4().String()
			lost.MustRun(c.Tool("iptables"), "-w", "-t", "nat", "-A", "POSTROUTING", "-d", own, "-p", "tcp", "--dport", "2380",
				"-j", "SNAT", "--to", gateway)
			replacement := c.exec(lost, lab.Newest, "--if-running=replace", "--replace-after=0s")
			replacement.WaitLog("add the IP address 127.0.0.1 to the peer certificate", 2*time.Minute)

			if remedy == "127.0.0.1" {
				certify(remedy)
			} else {
				lost.MustRun(etcdinit, "promote", "--no-verify", "--wait", "--config-file", "etcd.yaml")
			}
			c.votes(voter, lost.Name, lostID, 2*time.Minute)
		})
	}
}

// Debian's /etc/hosts gives the host's own name the address 127.0.1.1. The peer certificate has only that name.
func TestReplacementWhoseNameIsLoopback(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 3, family: "4", tls: true})
	ca := c.PKI(c.hosts, c.zone)
	c.CoreDNS(c.dns, c.zone)
	c.init()
	procs := c.start(lab.Newest)
	voter, lost := c.hosts[0], c.hosts[2]
	lostID := c.idOf(voter, lost)
	procs[2].Kill()
	lost.Wipe("data")

	cert, key := ca.Issue([]string{c.zone.FQDN(lost), c.zone.Origin}, nil)
	lost.Write("pki/member.crt", cert)
	lost.Write("pki/member.key", key)
	lost.MustRun("sh", "-c", "echo 127.0.1.1 "+c.zone.FQDN(lost)+" >>/etc/hosts")
	c.exec(lost, lab.Newest, "--if-running=replace", "--replace-after=0s")
	c.votes(voter, lost.Name, lostID, 2*time.Minute)
}
