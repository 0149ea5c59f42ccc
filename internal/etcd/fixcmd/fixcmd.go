// Package fixcmd builds the shell commands that error messages print. Each command has the paths,
// endpoints and certificates of the run, so that it works as printed. The package runs nothing and
// does no I/O.
package fixcmd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/shell"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
)

// Commands builds the commands for one run.
type Commands struct {
	Etcd *etcdconf.Config
	// Access has the credentials that the run uses for a running cluster.
	Access etcdclient.Access
	// Rerun starts etcdinit and etcd again. It is empty if a supervisor does that.
	Rerun []string
	// Join and Replace are the same start with --if-running=join and --if-running=replace.
	Join, Replace Start
	// Flags are the run's flags for etcd and for discovery, also those that came from variables.
	// Each begins with a space.
	Flags string
	// Exec is set if the run goes on to start etcd, and so also promotes a learner.
	Exec bool
	// Pod is set in a Kubernetes container.
	Pod bool
	// Library is set in a call of the Go package, whose host may lack the command etcdinit.
	Library bool
}

// Etcdinit is a command of this program with the run's flags.
func (c Commands) Etcdinit(command string) string { return "etcdinit " + command + c.Flags }

// Etcdctl is the etcdctl command for the given client URLs. It sets variables instead of flags,
// because etcdctl fails if it gets a flag whose variable is set in the shell.
func (c Commands) Etcdctl(endpoints []string) string {
	var words []string
	for _, v := range [][2]string{
		{"ENDPOINTS", strings.Join(endpoints, ",")},
		{"CACERT", c.Access.CAFile},
		{"CERT", c.Access.CertFile},
		{"KEY", c.Access.KeyFile},
		{"USER", c.Access.User},
	} {
		if v[1] != "" {
			words = append(words, "ETCDCTL_"+v[0]+"="+shell.Word(v[1]))
		}
	}
	if c.Access.PasswordFile != "" && !c.Pod { // a pod has no shell, and etcdctl prompts for the password
		words = append(words, `ETCDCTL_PASSWORD="$(tr -d '\r' <`+shell.Word(c.Access.PasswordFile)+`)"`)
	}
	if c.Access.Insecure {
		words = append(words, "ETCDCTL_INSECURE_SKIP_TLS_VERIFY=true")
	}
	return strings.Join(append(words, "etcdctl"), " ")
}

// Remove removes the member with the given ID through the given client URLs. A pod has no shell, so
// its command is for the etcdctl in the container of a running member.
func (c Commands) Remove(endpoints []string, id string) string {
	if c.Pod || c.Library {
		return c.Etcdctl(endpoints) + " member remove " + id
	}
	return c.atEndpoints("members remove", endpoints) + " " + id
}

// FreeQuota discards the history, defragments every voter and disarms the alarm NOSPACE.
func (c Commands) FreeQuota(endpoints []string) string {
	return c.atEndpoints("defrag --compact", endpoints)
}

// atEndpoints is a command of this program for the given client URLs, with the run's credentials.
func (c Commands) atEndpoints(command string, endpoints []string) string {
	var words []string
	// The shell has the password, in one of these variables or in ETCDINIT_PASSWORD.
	if c.Access.User != "" && c.Access.PasswordFile == "" && !c.Pod {
		words = append(words, "ETCDINIT_USER=${ETCDINIT_USER:-${ETCDCTL_USER:-"+shell.Word(c.Access.User)+"}}")
	}
	words = append(words, "etcdinit "+command+c.loginFlags())
	for _, flag := range [][2]string{
		{"endpoints", strings.Join(endpoints, ",")}, {"cacert", c.Access.CAFile}, {"cert", c.Access.CertFile}, {"key", c.Access.KeyFile},
	} {
		if flag[1] != "" {
			words = append(words, "--"+flag[0]+"="+shell.Word(flag[1]))
		}
	}
	if c.Access.Insecure {
		words = append(words, "--insecure-skip-tls-verify")
	}
	return strings.Join(words, " ")
}

// loginFlags are the flags for a password in a file, each with a space before it.
func (c Commands) loginFlags() string {
	if c.Access.PasswordFile == "" {
		return ""
	}
	return " --user=" + shell.Word(c.Access.User) + " --password-file=" + shell.Word(c.Access.PasswordFile)
}

// Update changes a member's peer URLs in its cluster. ctl is from Etcdctl.
func Update(ctl, id string, peerURLs []string) string {
	return ctl + " member update " + id + " --peer-urls=" + shell.Word(strings.Join(peerURLs, ","))
}

// Start is one start of this node with another --if-running. It is the zero value if a shell cannot
// change the settings of the run, as in a container.
type Start struct {
	Run []string // starts etcdinit and etcd
	// Undo takes the setting away again. It is empty unless a supervisor keeps the setting.
	Undo []string
}

// WithList returns the start with another value of initial-cluster. It fails, and returns the zero
// Start, unless the commands contain the configured value. They do not if a unit or a file has it.
func (s Start) WithList(configured, list string) (_ Start, ok bool) {
	if configured == "" || len(s.Run) == 0 {
		return Start{}, false
	}
	var pairs []string
	for _, prefix := range []string{"--initial-cluster=", "-initial-cluster="} {
		pairs = append(pairs, " "+shell.Word(prefix+configured)+" ", " "+shell.Word(prefix+list)+" ")
	}
	for _, prefix := range []string{"-initial-cluster ", " ETCD_INITIAL_CLUSTER="} {
		pairs = append(pairs, prefix+shell.Word(configured)+" ", prefix+shell.Word(list)+" ")
	}
	run := make([]string, len(s.Run))
	for i, command := range s.Run {
		run[i] = strings.TrimSuffix(strings.NewReplacer(pairs...).Replace(command+" "), " ")
	}
	if run[0] == s.Run[0] {
		return Start{}, false
	}
	return Start{Run: run, Undo: s.Undo}, true
}

// Enter makes this node a voter of its running cluster, with Join or Replace. It returns nil for
// the zero Start.
func (c Commands) Enter(s Start) []string {
	if len(s.Run) == 0 || (c.Exec && len(s.Undo) == 0) { // exec promotes its learner
		return slices.Clone(s.Run)
	}
	return slices.Concat(s.Run, []string{c.Promote()}, s.Undo)
}

// WithVersion makes Join state etcd's version, which a node needs to join a cluster of etcd 3.4. A
// systemd unit states it already.
func (c Commands) WithVersion() Commands {
	if run := c.Join.Run; len(run) > 0 && !strings.HasPrefix(run[0], "systemctl ") {
		c.Join.Run = slices.Clone(run)
		c.Join.Run[0] = `ETCDINIT_ETCD_VERSION="$(etcd --version | sed -n 's/^etcd Version: //p')" ` + run[0]
	}
	return c
}

// VerifyDeep reads all of a member's data, on the node where it is run.
func (c Commands) VerifyDeep() string {
	command := "etcdinit verify --deep --data-dir " + shell.Word(cmp.Or(c.Etcd.DataDir, "DIR"))
	if c.Etcd.WALDir != "" {
		command += " --wal-dir " + shell.Word(c.Etcd.WALDir)
	}
	return command
}

// Promote makes this node's learner a voter.
func (c Commands) Promote() string {
	command := "etcdinit promote --wait" + c.loginFlags()
	if c.Etcd.File != "" {
		return command + " --config-file " + shell.Word(c.Etcd.File)
	}
	words := []string{command, "--data-dir", shell.Word(c.Etcd.DataDir)}
	if c.Etcd.WALDir != "" {
		words = append(words, "--wal-dir", shell.Word(c.Etcd.WALDir))
	}
	for _, f := range c.Etcd.Given() { // the operator's shell may lack the variables of this run
		if strings.HasSuffix(f.Name, "-file") || strings.HasSuffix(f.Name, "auto-tls") {
			words = append(words, "--"+f.Name+"="+shell.Word(f.Value))
		}
	}
	return strings.Join(words, " ")
}
