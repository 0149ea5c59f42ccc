//go:build e2e

package clients

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// A client that is already running survives the loss of a member more easily than one that starts.
func TestClientsStartWhileFirstMemberIsDown(t *testing.T) {
	for name, takeDown := range map[string]func(*cluster, *lab.Host){
		"etcd is stopped":         func(c *cluster, h *lab.Host) { c.servers[h].Kill() },
		"the host is unreachable": func(_ *cluster, h *lab.Host) { h.Unplug() },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.Require("kubernetes/hyperkube")
			c.version = "3.6"
			c.startWithAuth()
			takeDown(c, c.hosts[0])
			c.awaitQuorum()

			c.checkEtcdctl()
			c.operator.MustRun(c.etcdinit, c.args("snapshot save", "--endpoints="+strings.Join(c.addresses("https://"), ","), ".")...)
			startAPIServer(c).check()

			p := startPatroni(c, 1, "INFO")
			p.checkStart("srv")
			p.useHosts()
			p.checkStart("hosts")
		})
	}
}

func (c *cluster) awaitQuorum() {
	c.t.Helper()
	c.poll("a write without the first member", func() error {
		if result := c.operator.Run("sh", "-ec", c.asRoot()+"etcdctl put greeting hello"); result.Status != 0 {
			return errors.New(result.Stderr)
		}
		return nil
	})
}

// addresses returns the address and client port of each member, after a prefix.
func (c *cluster) addresses(prefix string) (all []string) {
	for _, h := range c.members() {
		all = append(all, prefix+h.Addr4().String()+":2379")
	}
	return all
}

// checkEtcdctl runs the installation's command for a client, with the URLs of all members and with SRV records.
func (c *cluster) checkEtcdctl() {
	c.t.Helper()
	page := pagetest.Read(c.t, "../../docs/install-systemd.md")
	c.shell(page.Block("users"))
	cert, key := c.sign(c.oldCA, pagetest.Read(c.t, "../../docs/operations.md").Block("issue"), "app")
	client := c.Node("app")
	client.Write("ca.crt", c.bothCAs())
	client.Write("app.crt", cert)
	client.Write("app.key", key)
	client.Setenv("ETCDCTL_COMMAND_TIMEOUT", "20s") // The machine may be busy.
	client.Setenv("ETCDCTL_DIAL_TIMEOUT", "20s")
	const oneMember = "--endpoints https://etcd-1.example.org:2379"
	require.Contains(c.t, page.Block("client"), oneMember)
	for _, flag := range []string{
		"--endpoints " + strings.Join(c.addresses("https://"), ","),
		pagetest.ReadSection(c.t, clientsPage+"#finding-the-cluster").Inline("--discovery-srv example.org"),
	} {
		script := "PATH=" + filepath.Dir(c.Tool("etcd-3.6")) + ":$PATH\n" + strings.Replace(page.Block("client"), oneMember, flag, 1)
		assert.Equal(c.t, "OK", strings.TrimSpace(client.MustRun("sh", "-ec", script)), flag)
	}
}

// checkStart checks that the only node has become the primary, and that patronictl lists it.
func (p *patroni) checkStart(step string) {
	p.t.Helper()
	p.check(step)
	assert.Regexp(p.t, "pg-1.*Leader", p.nodes[0].MustRun("patronictl", "-c", "patroni.yaml", "list"))
}

// useHosts restarts the only node with the page's alternative to SRV records.
func (p *patroni) useHosts() {
	p.t.Helper()
	const srv = "srv: example.org"
	h := p.nodes[0]
	config := h.Read("patroni.yaml")
	require.Contains(p.t, config, srv)
	p.stopOn(h)
	h.Write("patroni.yaml", strings.Replace(config, srv, "hosts: "+strings.Join(p.addresses(""), ","), 1))
	p.startOn(h)
}
