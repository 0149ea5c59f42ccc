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
// a wrong file. A slip must be harmless or reported, and no secret may be lost.
func TestManualKeepsSecrets(t *testing.T) {
	forEveryChange(t)
	t.Parallel()
	install := pagetest.Read(t, installPage)
	operations := pagetest.Read(t, operationsPage)
	backup := pagetest.Read(t, backupPage)
	clients := pagetest.Read(t, "../docs/clients.md")
	createPassword, _, _ := strings.Cut(clients.Block("patroni-user"), "\n")

	fromSecrets := func(names string) string { return "(" + inSecrets("cp "+names+" ..") + ")" }
	setup := []string{
		install.Block("certificates"), fromSecrets(memberFiles), install.Block("configure"),
		install.Block("root-password"), fromSecrets("root-password"), install.Block("password"), createPassword,
		operations.Block("issue"), operations.Block("certificate"),
		backup.Block("key"), fromSecrets("backup-key.txt"), backup.Block("encrypt"),
	}
	// Each slip begins with the files that the earlier ones have left.
	slips := []struct{ name, before, block, report string }{
		{"second cluster", "", install.Block("certificates"), "already contains the certificate of a cluster"},
		{"second directory", "", install.Block("secrets-directory"), "exists"},
		{"second configuration", "echo other >jwt.key", install.Block("configure"), "FAILED"},
		{"second root password", "", install.Block("root-password") + "\necho ended with $?", "ended with 0"},
		{"other root password", "echo other >root-password", install.Block("password"), "FAILED"},
		{"second Patroni password", "", createPassword, "exist"},
		{"second backup key", "", backup.Block("key"), "exists"},
		{"other backup key", "rm backup-key.txt; age-keygen -o backup-key.txt", backup.Block("encrypt"), "backup:"},
		{"mismatched key", "cp " + secretsFolder + "/app.key tls.key", operations.Block("certificate"), "FAILED"},
		{"second new CA", operations.Block("new-ca"), operations.Block("new-ca"), "FAILED"},
		{"missing new CA", "", operations.Block("trust"), "No such file"},
		{"old CA removed too early", fromSecrets("new-ca.crt"), operations.Block("distrust"), "verification failed"},
		{"untrusted certificate", fromSecrets("tls.crt tls.key"), operations.Block("certificate"), "FAILED"},
		{"missing CA key", "rm " + secretsFolder + "/ca.key", operations.Block("member-names"), "cannot load the CA"},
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

// TestManualKeepsSecretsOutOfGit creates every secret of the hosts' pages in a repository.
func TestManualKeepsSecretsOutOfGit(t *testing.T) {
	forEveryChange(t)
	t.Parallel()
	install := pagetest.Read(t, installPage)
	l := lab.New(t)
	l.Require("bash", "git", "openssl", "age-keygen")
	for _, first := range []string{"certificates", "secrets-directory"} {
		desk := l.Host(first)
		desk.MustRun("sh", "-ec", "git init -q repository; touch repository/notes")
		for _, block := range []string{install.Block(first), install.Block("root-password"), pagetest.Read(t, backupPage).Block("key")} {
			runCert(desk, "cd repository\n"+block)
		}
		require.Equal(t, "notes\n", desk.MustRun("git", "-C", "repository", "ls-files", "--others", "--exclude-standard"), first)
	}
}

// secretDigests returns the digest and the folder of each secret, here and in /etc/etcd. A renamed file keeps its entry.
func (a *admin) secretDigests(h *lab.Host) []string {
	printed := a.run("find . /etc/etcd -type f ! -name etcdinit.env -exec sha256sum {} + | sed 's|/[^/]*$||'", h)
	return strings.Split(printed, "\n")
}
