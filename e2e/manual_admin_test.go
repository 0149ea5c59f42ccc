//go:build e2e

package e2e

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/fakesystemd"
	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
	"github.com/etcdinit/etcdinit/internal/testkit/poll"
)

// admin is the manual's reader during one task, with a root shell on each machine of the site.
type admin struct {
	*site

	t *testing.T
	// checkout and program are set if the reader follows another version's manual, and installs that version.
	checkout, program string
}

func (a *admin) read(link string) *pagetest.Section {
	a.t.Helper()
	if a.checkout != "" {
		link = filepath.Join(a.checkout, strings.TrimPrefix(link, "../"))
	}
	return pagetest.ReadSection(a.t, link)
}

// fill replaces a placeholder, which the text must contain.
func (a *admin) fill(text, placeholder, value string) string {
	a.t.Helper()
	require.Contains(a.t, text, placeholder)
	return strings.ReplaceAll(text, placeholder, value)
}

// dropFinalNewlines does what some editors do to the files that the manual appends to.
const dropFinalNewlines = `for file in /etc/etcd/etcdinit.env /etc/etcd/tls/ca.crt; do
	if [ -s $file ] && [ -z "$(tail -c 1 $file)" ]; then truncate -s -1 $file; fi
done
`

// secretsFolder is where etcdinit cert keeps the CA and the files that it has issued.
const secretsFolder = "etcd-secrets"

// inSecrets makes commands run in secretsFolder.
func inSecrets(commands string) string { return "cd " + secretsFolder + "\n" + commands }

// shellArgs are the arguments of env for a new shell with the setup's umask.
func (a *admin) shellArgs(commands string) []string {
	prelude := "umask " + a.umask + "\n"
	if a.noFinalNewline {
		prelude += dropFinalNewlines
	}
	return []string{"-i", fakesystemd.Path, "timeout", "3m", "bash", "--norc", "-ec", prelude + commands}
}

func (a *admin) try(commands string, h *lab.Host) lab.Result {
	return h.Run("env", a.shellArgs(commands)...)
}

// tryAll runs commands on all of these hosts at the same time.
func (a *admin) tryAll(commands string, hosts ...*lab.Host) []lab.Result {
	results := make([]lab.Result, len(hosts))
	var shells sync.WaitGroup
	for i, h := range hosts {
		shells.Go(func() { results[i] = a.try(commands, h) })
	}
	shells.Wait()
	return results
}

// run is like tryAll, but all hosts must succeed. It returns the first one's output.
func (a *admin) run(commands string, hosts ...*lab.Host) string {
	a.t.Helper()
	results := a.tryAll(commands, hosts...)
	for i, result := range results {
		require.Zero(a.t, result.Status, "%s: %s\n%s%s", hosts[i].Name, commands, result.Stdout, result.Stderr)
	}
	return results[0].Stdout
}

// keepRunning starts commands that keep running. Killing the process also kills all of its children.
func (a *admin) keepRunning(commands string, h *lab.Host) *lab.Proc {
	return h.Start("unshare", append(strings.Fields("--pid --kill-child env"), a.shellArgs(commands)...)...)
}

// pasted makes commands continue after an error, as in the reader's shell.
func pasted(commands string) string { return "set +e\n" + commands }

// wantRefusal pastes a block on these hosts. Each must report that a check has failed.
func (a *admin) wantRefusal(block string, hosts ...*lab.Host) {
	a.t.Helper()
	for _, h := range hosts {
		result := a.try(pasted(block), h)
		require.Contains(a.t, result.Stdout, "FAILED", "%s: %s\n%s", h.Name, block, result.Stderr)
		require.NotZero(a.t, result.Status, "%s: %s", h.Name, block)
	}
}

// await repeats commands until they succeed, and returns their output.
func (a *admin) await(commands string, h *lab.Host) string {
	a.t.Helper()
	var result lab.Result
	err := poll.Retry(a.t.Context(), 2*time.Minute, 300*time.Millisecond, func() error {
		result = a.try(commands, h)
		if result.Status != 0 {
			return fmt.Errorf("status %d", result.Status)
		}
		return nil
	})
	require.NoError(a.t, err, "%s: %s\n%s%s", h.Name, commands, result.Stdout, result.Stderr)
	return result.Stdout
}

// appendTo adds lines to a file, which it creates if necessary.
func (a *admin) appendTo(file, lines string, hosts ...*lab.Host) {
	a.t.Helper()
	a.run(fmt.Sprintf("mkdir -p %s; cat >>%s <<'END'\n%s\nEND", path.Dir(file), file, lines), hosts...)
}

// copyFiles copies files with their owners and modes, as rsync -a does.
func (a *admin) copyFiles(patterns string, from *lab.Host, to ...*lab.Host) {
	a.t.Helper()
	a.unpack(a.run("tar -cP "+patterns, from), to...)
}

// copySecrets copies files from the desk's secretsFolder to the working directory of these hosts.
func (a *admin) copySecrets(names string, to ...*lab.Host) {
	a.t.Helper()
	a.unpack(a.run(inSecrets("tar -c "+names), a.desk), to...)
}

func (a *admin) unpack(archive string, hosts ...*lab.Host) {
	a.t.Helper()
	for _, h := range hosts {
		h.Write("copy.tar", archive)
	}
	a.run("tar -xPf copy.tar", hosts...)
}

// setEtcd puts lines of the form "key: value" into etcd's settings, as "Where a setting goes" describes.
func (a *admin) setEtcd(lines string, hosts ...*lab.Host) {
	a.t.Helper()
	for line := range strings.SplitSeq(lines, "\n") {
		key, value, _ := strings.Cut(line, ": ")
		a.unsetEtcd(key, hosts...)
		a.appendTo(a.etcdSettings, a.assignment(key)+value, hosts...)
	}
}

func (a *admin) unsetEtcd(key string, hosts ...*lab.Host) {
	a.t.Helper()
	a.run(fmt.Sprintf("sed -i '/^%s/d' %s", a.assignment(key), a.etcdSettings), hosts...)
}

// hasConfigFile reports whether etcd's settings are a configuration file, and not a file of variables.
func (a *admin) hasConfigFile() bool { return path.Ext(a.etcdSettings) == ".yaml" }

// assignment is what stands before a key's value in etcd's settings.
func (a *admin) assignment(key string) string {
	if a.hasConfigFile() {
		return key + ": "
	}
	return "ETCD_" + strings.ToUpper(strings.ReplaceAll(key, "-", "_")) + "="
}

// asEtcdRoot puts the variables for etcdctl before the commands.
func (a *admin) asEtcdRoot(commands string) string {
	variables := a.read(installPage + "#etcdctl-as-root").Block("etcdctl")
	certificates, user, _ := strings.Cut(variables, "\n")
	if a.tls {
		commands = certificates + "\n" + commands
	}
	if a.auth {
		commands = user + "\n" + commands
	}
	return commands
}

func (a *admin) put(key string) {
	a.t.Helper()
	a.await(a.asEtcdRoot(fmt.Sprintf("etcdctl put %q value", key)), a.members[0])
}

// keys returns the keys with this prefix that a member serves.
func (a *admin) keys(h *lab.Host, prefix string) []string {
	a.t.Helper()
	printed := a.await(a.asEtcdRoot(fmt.Sprintf("etcdctl get --keys-only --prefix %q", prefix)), h)
	return strings.FieldsFunc(printed, func(r rune) bool { return r == '\n' })
}

// awaitHealthy repeats the manual's check until all members are healthy voters, and returns its table.
func (a *admin) awaitHealthy() string {
	a.t.Helper()
	check := a.read(operationsPage + "#check-the-cluster").Block("check")
	// Without a discovery source, the check also passes in the middle of a replacement, with one voter less.
	const counted = `trap 'cat table' EXIT; %s >table; grep -q ' %[2]d of %[2]d voters' table`
	return a.await(fmt.Sprintf(counted, check, len(a.members)), a.members[0])
}

// memberID returns the ID that the check shows beside the member's peer URL.
func (a *admin) memberID(h *lab.Host) string {
	a.t.Helper()
	return a.find(`(\w+) +`+regexp.QuoteMeta(a.url(h, 2380)), a.awaitHealthy())
}

// find returns the pattern's first group in an output.
func (a *admin) find(pattern, output string) string {
	a.t.Helper()
	require.Regexp(a.t, pattern, output)
	return regexp.MustCompile(pattern).FindStringSubmatch(output)[1]
}

// restartInTurn restarts one member at a time.
func (a *admin) restartInTurn() {
	a.t.Helper()
	for _, h := range a.members {
		a.run("systemctl restart etcd", h)
		a.awaitHealthy()
	}
}

// restartAll reboots the whole cluster, so that no member keeps anything that is only in its memory.
func (a *admin) restartAll() {
	a.t.Helper()
	for _, h := range a.members {
		a.systemd[h].PowerOff()
	}
	a.boot(a.members...)
	a.awaitHealthy()
}
