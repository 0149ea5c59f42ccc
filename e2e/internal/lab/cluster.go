//go:build e2e

package lab

import (
	"cmp"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/phrase"
)

// Shape is what differs from cluster to cluster. The zero value is plain HTTP on IPv4 and IPv6.
type Shape struct {
	TLS       bool   // mutual TLS, with the files of Lab.PKI
	Family    string // "4" or "6"; "" for both
	Heartbeat int    // in milliseconds, 0 for etcd's default; the election timeout is ten times as long
	ByAddress bool   // peer URLs contain IPv4 addresses, and discovery is a static list
	Extra     string // more lines of etcd.yaml
}

// Cluster is a lab whose hosts have the same etcd.yaml and the same DNS host. Tests change the
// membership, so its methods take the current members as an argument.
type Cluster struct {
	*Lab
	Shape
	DNS *Host // the test starts a server there
}

// NewCluster makes the DNS host, and starts nothing.
func NewCluster(tb testing.TB, s Shape) *Cluster {
	tb.Helper()
	c := &Cluster{Lab: New(tb), Shape: s}
	c.DNS = c.Node("dns")
	return c
}

// Node makes a host with the cluster's address family, nameserver and etcd.yaml.
func (c *Cluster) Node(name string) *Host {
	c.t.Helper()
	h := c.Host(name)
	switch c.Family {
	case "4":
		h.SetAddrs(h.Addr4())
	case "6":
		h.SetAddrs(h.Addr6())
	}
	h.Resolv(cmp.Or(c.DNS, h).Addrs()[0])
	h.Write("etcd.yaml", c.Config())
	return h
}

// Nodes makes n nodes, whose names are the prefix and a number from first on.
func (c *Cluster) Nodes(prefix string, first, n int) (hosts []*Host) {
	c.t.Helper()
	for i := range n {
		hosts = append(hosts, c.Node(prefix+strconv.Itoa(first+i)))
	}
	return hosts
}

// Zone is the zone example.org with these members.
func (c *Cluster) Zone(members []*Host) *Zone {
	service := "_etcd-server"
	if c.TLS {
		service += "-ssl"
	}
	return NewZone("example.org", 30*time.Second).SRV(service, 2380, members...).Addrs(members...)
}

// URL is the URL at which the others reach a port of a member.
func (c *Cluster) URL(h *Host, port int) string {
	if c.ByAddress {
		return c.url(h.Addr4().String(), port)
	}
	return c.url(h.Name+".example.org", port)
}

func (c *Cluster) url(host string, port int) string {
	if c.TLS {
		return fmt.Sprintf("https://%s:%d", host, port)
	}
	return fmt.Sprintf("http://%s:%d", host, port)
}

func (c *Cluster) listenURL(port int) string {
	if c.Family == "4" {
		return c.url("0.0.0.0", port)
	}
	return c.url("[::]", port)
}

// Config is etcd's static configuration, the same for every host.
func (c *Cluster) Config() string {
	config := fmt.Sprintf("data-dir: %s/data\nlisten-peer-urls: %s\nlisten-client-urls: %s\ninitial-cluster-token: e2e\n"+
		"discovery-srv: example.org\n", c.Home, c.listenURL(2380), c.listenURL(2379))
	if c.Heartbeat > 0 {
		config += fmt.Sprintf("heartbeat-interval: %d\nelection-timeout: %d\n", c.Heartbeat, 10*c.Heartbeat)
	}
	if c.TLS {
		files := fmt.Sprintf("-transport-security:\n  cert-file: %[1]s/pki/member.crt\n  key-file: %[1]s/pki/member.key\n"+
			"  trusted-ca-file: %[1]s/pki/ca.crt\n  client-cert-auth: true\n", c.Home)
		config += "client" + files + "peer" + files
	}
	return config + c.Extra
}

// InitArgs are the arguments of etcdinit init, which writes etcd's configuration to run.yaml.
func (c *Cluster) InitArgs(members []*Host, timeout string, more ...string) []string {
	args := []string{
		"init", "--config-file", "etcd.yaml", "--size", strconv.Itoa(len(members)), "--config-out", "run.yaml", "--timeout", timeout,
	}
	if c.ByAddress {
		args = append(args, "--discovery", "static:?peer="+c.peers(members, "&peer="))
	}
	return append(args, more...)
}

// StockArgs are the flags of an etcd without etcdinit and without TLS. state is "new" or "existing".
func (c *Cluster) StockArgs(h *Host, members []*Host, dir, state string) []string {
	heartbeat := cmp.Or(c.Heartbeat, 100)
	return []string{
		"--name", h.Name, "--data-dir", dir, "--initial-cluster", c.peers(members, ","), "--initial-cluster-state", state,
		"--initial-cluster-token", "e2e", "--listen-peer-urls", c.listenURL(2380), "--initial-advertise-peer-urls", c.URL(h, 2380),
		"--listen-client-urls", c.listenURL(2379), "--advertise-client-urls", c.URL(h, 2379),
		"--heartbeat-interval", strconv.Itoa(heartbeat), "--election-timeout", strconv.Itoa(10 * heartbeat),
	}
}

func (c *Cluster) peers(members []*Host, separator string) string {
	return phrase.List(members, separator, func(h *Host) string { return h.Name + "=" + c.URL(h, 2380) })
}
