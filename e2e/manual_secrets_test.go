//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// TestManualKeepsSecrets pastes the blocks that write secrets into interactive shells, twice or with
// a wrong file. Each slip must be reported, and no secret may be lost.
func TestManualKeepsSecrets(t *testing.T) {
	forEveryChange(t)
	t.Parallel()
	install := pagetest.Read(t, installPage)
	operations := pagetest.Read(t, operationsPage)
	backup := pagetest.Read(t, backupPage)
	clients := pagetest.Read(t, "../docs/clients.md")
	createPassword, _, _ := strings.Cut(clients.Block("patroni-user"), "\n")

	setup := []string{
		install.Block("certificates"), install.Block("address-certificate"), install.Block("configure"),
		clients.Block("patroni-certificate"), clients.Block("apiserver-certificate"), createPassword,
		operations.Block("renew"), operations.Block("certificate"), backup.Block("key"), backup.Block("encrypt"),
	}
	const newCA = "openssl req -x509 -newkey ed25519 -noenc -subj /CN=new -keyout new-ca.key -out new-ca.crt"
	// Each slip begins with the files that the earlier ones have left.
	slips := []struct{ name, before, block, report string }{
		{"second CA", "", "cd ..\n" + install.Block("certificates"), "FAILED"},
		{"second CA beside the first", "", install.Block("certificates"), "FAILED"},
		{"second configuration", "echo other >root-password", install.Block("configure"), "FAILED"},
		{"second Patroni key", "", clients.Block("patroni-certificate"), "FAILED"},
		{"second API server key", "", clients.Block("apiserver-certificate"), "FAILED"},
		{"second Patroni password", "", createPassword, "exist"},
		{"second backup key", "", backup.Block("key"), "exists"},
		{"other backup key", "rm backup-key.txt; " + backup.Block("key"), backup.Block("encrypt"), "backup:"},
		{"missing CA key", "rm ca.key", install.Block("address-certificate"), "No such file"},
		{"missing new CA", "", operations.Block("trust"), "No such file"},
		{"old CA removed too early", newCA, operations.Block("distrust"), "verification failed"},
		{"mismatched key", "cp app.key tls.key", operations.Block("certificate"), "FAILED"},
		{"untrusted certificate", "cp new-ca.crt tls.crt; cp new-ca.key tls.key", operations.Block("certificate"), "FAILED"},
	}

	for shell, flags := range map[string]string{"bash": "--norc --noediting", "zsh": "-f +Z"} {
		t.Run(shell, func(t *testing.T) {
			a := &admin{site: newSite(t, addressesSetup), t: t}
			a.lab.Require(shell, "age-keygen")
			a.installPrograms(a.desk)
			interactive := func(block string) string {
				return "setsid -w " + shell + " " + flags + " -i 2>&1 <<'PASTED'\n" + block + "\nexit\nPASTED"
			}
			for _, block := range setup {
				a.run(interactive(block), a.desk)
			}
			for _, slip := range slips {
				a.run(slip.before, a.desk)
				before := a.secretDigests(a.desk)
				printed := a.try(interactive(slip.block), a.desk).Stdout
				require.Contains(t, printed, slip.report, slip.name)
				require.Subset(t, a.secretDigests(a.desk), before, slip.name)
			}
		})
	}
}

// secretDigests returns the digest and the folder of each secret, here and in /etc/etcd. A renamed file keeps its entry.
func (a *admin) secretDigests(h *lab.Host) []string {
	printed := a.run("find . /etc/etcd -type f ! -name etcdinit.env -exec sha256sum {} + | sed 's|/[^/]*$||'", h)
	return strings.Split(printed, "\n")
}
