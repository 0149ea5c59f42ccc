//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// TestReadmeWithList boots the README's cluster from addresses. The configuration file keeps its discovery-srv.
func TestReadmeWithList(t *testing.T) {
	t.Parallel()
	readme := pagetest.Read(t, "../README.md")
	m := newMachinesWith(t, readme.All("yaml")[0].Text+"\n", "_unrelated")
	var addresses, replacements []string
	for i, h := range m.hosts {
		addresses = append(addresses, h.Addr4().String())
		replacements = append(replacements, fmt.Sprint("192.0.2.", 11+i), addresses[i])
	}
	list := " " + strings.NewReplacer(replacements...).Replace(span(t, readme, "--discovery 'static:"))

	runCert(m.hosts[0], strings.Replace(readme.Block("certificate"), "etcd-{1..5}.example.org", strings.Join(addresses, " "), 1))
	archive := m.hosts[0].MustRun("sh", "-ec", inSecrets("tar -c "+memberFiles))
	initCommand, etcdCommand := readmeCommands(t)
	m.Each(m.hosts, func(h *lab.Host) {
		h.Write("copy.tar", archive)
		m.sh(h, "mkdir /etc/etcd/tls; tar -C /etc/etcd/tls -xf copy.tar")
		m.launch(h, initCommand+list+"\n"+etcdCommand)
	})

	members := m.await(readme.Block("check") + list)
	assert.Contains(t, members, "3 of 3 voters are healthy")
	assert.Regexp(t, `\netcd-1 +same`, members)
	m.sh(m.hosts[0], readme.Block("put"))
}
