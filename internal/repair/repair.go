// Package repair builds the shell commands that error messages print. Each command has the paths,
// endpoints and certificates of the run, so that it works as printed. The package runs nothing and
// does no I/O.
package repair

import (
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/shell"
)

// Commands builds the commands for one run.
type Commands struct {
	Etcd *etcdconf.Config
	// Access has the credentials that the run uses for a running cluster.
	Access etcdclient.Access
	// Rerun starts etcdinit and etcd again. It is empty if a supervisor does that.
	Rerun []string
	// Flags are the run's flags for etcd and for discovery, also those that came from variables.
	// Each begins with a space.
	Flags string
	// Exec is set if the run goes on to start etcd, and so also promotes a learner.
	Exec bool
}

// Etcdinit is a command of this program with the run's flags.
func (c Commands) Etcdinit(command string) string { return "etcdinit " + command + c.Flags }

// Etcdctl is the etcdctl command for the given client URLs. It sets variables instead of flags,
// because etcdctl fails if it gets a flag whose variable is set in the shell.
func (c Commands) Etcdctl(endpoints []string) string {
	var words []string
	for _, v := range [][2]string{
		{"ENDPOINTS", strings.Join(endpoints, ",")},
		{"CACERT", c.Access.CAFile}, {"CERT", c.Access.CertFile}, {"KEY", c.Access.KeyFile}, {"USER", c.Access.User},
	} {
		if v[1] != "" {
			words = append(words, "ETCDCTL_"+v[0]+"="+shell.Word(v[1]))
		}
	}
	if c.Access.Insecure {
		words = append(words, "ETCDCTL_INSECURE_SKIP_TLS_VERIFY=true")
	}
	return strings.Join(append(words, "etcdctl"), " ")
}

// Remove removes a member. etcd refuses that for some seconds after a change, and it may answer
// too late, so the command repeats until the member is no longer listed. ctl is from Etcdctl.
func Remove(ctl, id string) string {
	return loop(ctl, "until L=$(etcdctl member list) && ! echo \"$L\" | grep ^"+id+"; do etcdctl member remove "+id+" || sleep 2; done")
}

// Update changes a member's peer URLs in its cluster. ctl is from Etcdctl.
func Update(ctl, id string, peerURLs []string) string {
	return ctl + " member update " + id + " --peer-urls=" + shell.Word(strings.Join(peerURLs, ","))
}

// loop runs a script in which every etcdctl has the variables of ctl.
func loop(ctl, script string) string {
	variables, found := strings.CutSuffix(ctl, " etcdctl")
	if !found {
		return script
	}
	return "(export " + variables + "; " + script + ")"
}

// Add adds this node as a learner, starts it again and promotes it. ctl is from Etcdctl.
func (c Commands) Add(ctl, name string, peerURLs []string) []string {
	mine := "etcdctl member list | grep -Fw " + shell.Word(peerURLs[0])
	add := "etcdctl member add " + shell.Word(name) + " --learner --peer-urls=" + shell.Word(strings.Join(peerURLs, ","))
	list := append([]string{loop(ctl, "until "+mine+"; do "+add+" || sleep 2; done")}, c.Rerun...)
	switch {
	case len(c.Rerun) > 0:
		return append(list, c.Promote())
	case c.Exec:
		return list
	}
	// The container restarts automatically, and has no shell for etcdinit promote.
	return append(list, loop(ctl, "until "+mine+" | grep false$; do etcdctl member promote $("+mine+" | cut -d, -f1) || sleep 2; done"))
}

// WithVersion makes the rerun command state etcd's version, which a node needs to join a cluster
// of etcd 3.4. A systemd unit states it already.
func (c Commands) WithVersion() Commands {
	if len(c.Rerun) > 0 && !strings.HasPrefix(c.Rerun[0], "systemctl ") {
		c.Rerun = slices.Clone(c.Rerun)
		c.Rerun[0] = `ETCDINIT_ETCD_VERSION="$(etcd --version | sed -n 's/^etcd Version: //p')" ` + c.Rerun[0]
	}
	return c
}

// Promote makes this node's learner a voter.
func (c Commands) Promote() string {
	command := "etcdinit promote --wait"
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
