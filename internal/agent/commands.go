package agent

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/shell"
)

// etcdctl is the command with the endpoints and certificates that this node knows.
func (a *agent) etcdctl(peers []barrier.PeerView) string {
	var endpoints []string
	for i := range peers {
		for _, l := range peers[i].Last.Members {
			for _, u := range l.ClientURLs {
				if !slices.Contains(endpoints, u) && !hosturl.Same(l.PeerURLs, a.plan.Self.PeerURLs) {
					endpoints = append(endpoints, u)
				}
			}
		}
	}
	if len(endpoints) == 0 { // it has published no client URL: take the port of this node's own configuration
		for i := range peers {
			endpoints = append(endpoints, a.clientURLs(hostOf(&peers[i]))...)
		}
	}
	return a.etcdctlAt(endpoints)
}

// etcdctlAt is the command for the given client URLs. It uses variables instead of flags, because
// etcdctl fails if the shell has the variable of a flag that is given.
func (a *agent) etcdctlAt(endpoints []string) string {
	var words []string
	for _, v := range [][2]string{
		{"ENDPOINTS", strings.Join(endpoints, ",")}, {"CACERT", a.Access.CAFile}, {"CERT", a.Access.CertFile}, {"KEY", a.Access.KeyFile}, {"USER", a.Access.User},
	} {
		if v[1] != "" {
			words = append(words, "ETCDCTL_"+v[0]+"="+shell.Word(v[1]))
		}
	}
	if a.Access.Insecure {
		words = append(words, "ETCDCTL_INSECURE_SKIP_TLS_VERIFY=true")
	}
	return strings.Join(append(words, "etcdctl"), " ")
}

// aside moves a seed out of etcd's way: an etcd that finds it would start from it, whatever
// its flags say. The log is moved too, because etcd empties the wal-dir when it makes a new
// log.
func (a *agent) aside(suffix string) []string {
	return moveAside(a.state.DataDir, a.Etcd.WALDir, suffix)
}

func moveAside(dir, wal, suffix string) []string {
	to := asidePath(dir, suffix)
	list := []string{"mv " + shell.Word(dir+"/member") + " " + shell.Word(to)}
	if wal != "" && filepath.Clean(wal) != filepath.Join(dir, "member", "wal") {
		list = append(list, "mv "+shell.Word(wal)+"/*.wal "+shell.Word(to+"/"))
	}
	return list
}

// asidePath is a free name for member/: what was moved aside before stays.
func asidePath(dir, suffix string) string {
	to := dir + "/member." + suffix
	for n := 2; isThere(to); n++ {
		to = fmt.Sprintf("%s/member.%s-%d", dir, suffix, n)
	}
	return to
}

func isThere(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// idAside moves the ID of an empty disk out of the way; the next run gives it another one. A separate
// wal-dir has the ID, too, and an ID that is on one side only is replaced.
func (a *agent) idAside() []string {
	id := filepath.Join(a.Etcd.DataDir, ".etcdinit-disk")
	return []string{"mv " + shell.Word(id) + " " + shell.Word(id+".copied")}
}

// entry prints how this node joins a running cluster, in place of the entry that has its URLs,
// if there is one.
func (a *agent) entry(peers []barrier.PeerView) []string {
	for i := range peers {
		list := peers[i].Last.Members
		if !a.partial(list) && !slices.ContainsFunc(list, func(l barrier.Member) bool { return hosturl.Same(l.PeerURLs, a.plan.Self.PeerURLs) }) {
			return a.addition(peers)
		}
	}
	return a.replacement(peers)
}

// replacement is member remove, then the commands of addition. It is for the entry that has
// this node's URLs.
func (a *agent) replacement(peers []barrier.PeerView) []string {
	id := a.plan.MemberID.String()
	for i := range peers {
		for _, l := range peers[i].Last.Members {
			if hosturl.Same(l.PeerURLs, a.plan.Self.PeerURLs) {
				id = l.ID
			}
		}
	}
	return append([]string{removal(a.etcdctl(peers), id)}, a.addition(peers)...)
}

// removal removes a member. For some seconds after a change etcd refuses it, and it may answer too
// late, so it is repeated until the member is no longer listed.
func removal(ctl, id string) string {
	return repeated(ctl, "until L=$(etcdctl member list) && ! echo \"$L\" | grep ^"+id+"; do etcdctl member remove "+id+" || sleep 2; done")
}

// update changes a member's peer URLs in its cluster. ctl is etcdctl with its variables.
func update(ctl, id string, peerURLs []string) string {
	return ctl + " member update " + id + " --peer-urls=" + shell.Word(strings.Join(peerURLs, ","))
}

// repeated is a loop of etcdctl commands that all have the variables of ctl.
func repeated(ctl, loop string) string {
	variables, found := strings.CutSuffix(ctl, " etcdctl")
	if !found {
		return loop
	}
	return "(export " + variables + "; " + loop + ")"
}

// addition is member add as a learner, repeated in the same way until it is listed, a start of the
// same service, and the promotion.
func (a *agent) addition(peers []barrier.PeerView) []string {
	return a.additionOf(a.plan.Self.Name, a.plan.Self.PeerURLs, a.etcdctl(peers), a.againBeside(peers))
}

// againBeside lists the commands that start this run again, beside a running cluster. A node joins a
// cluster of etcd 3.4 only if it says which etcd it runs; a systemd unit does.
func (a *agent) againBeside(peers []barrier.PeerView) []string {
	if a.EtcdVersion != "" || a.AskVersion != nil || len(a.Again) == 0 || strings.HasPrefix(a.Again[0], "systemctl ") ||
		!slices.ContainsFunc(peers, func(p barrier.PeerView) bool { return older(p.Last.Version, "3.5.0") }) {
		return a.Again
	}
	list := slices.Clone(a.Again)
	list[0] = `ETCDINIT_ETCD_VERSION="$(etcd --version | sed -n 's/^etcd Version: //p')" ` + list[0]
	return list
}

func (a *agent) additionOf(name string, peerURLs []string, ctl string, again []string) []string {
	urls := strings.Join(peerURLs, ",")
	add := "until etcdctl member list | grep -Fw " + shell.Word(peerURLs[0]) + "; do etcdctl member add " + shell.Word(name) + " --learner --peer-urls=" + shell.Word(urls) + " || sleep 2; done"
	list := append([]string{repeated(ctl, add)}, again...)
	if len(again) == 0 { // the container restarts automatically, and has no shell
		if a.CheckHandoff != nil { // exec promotes it, and compares its data first
			return list
		}
		mine := "etcdctl member list | grep -Fw " + shell.Word(peerURLs[0])
		return append(list, repeated(ctl, "until "+mine+" | grep false$; do etcdctl member promote $("+mine+" | cut -d, -f1) || sleep 2; done"))
	}
	return append(list, a.promotion())
}

// promotion is the command that makes this node's learner a voter.
func (a *agent) promotion() string {
	promote := "etcdinit promote --wait"
	if a.Etcd.File != "" {
		return promote + " --config-file " + shell.Word(a.Etcd.File)
	}
	promote += " --data-dir " + shell.Word(a.Etcd.DataDir)
	if a.Etcd.WALDir != "" {
		promote += " --wal-dir " + shell.Word(a.Etcd.WALDir)
	}
	return promote + a.tlsFlags()
}

// tlsFlags are the TLS files as flags: a human's shell may lack the variables that this run
// got.
func (a *agent) tlsFlags() string {
	var flags strings.Builder
	for _, f := range a.Etcd.Given() {
		if strings.HasSuffix(f.Name, "-file") || strings.HasSuffix(f.Name, "auto-tls") {
			flags.WriteString(" --" + f.Name + "=" + shell.Word(f.Value))
		}
	}
	return flags.String()
}

// comeback adds a removed member to its cluster again, on an empty disk. Its data name the other
// members. If they do not say which member it was, the start with the empty disk prints the rest.
func (a *agent) comeback(ctx context.Context) []string {
	var endpoints []string
	for _, m := range a.state.Members {
		switch {
		case m.ID == a.state.MemberID:
		case len(m.ClientURLs) > 0:
			endpoints = append(endpoints, m.ClientURLs...)
		case len(m.PeerURLs) > 0: // not published yet
			endpoints = append(endpoints, a.clientURLs(hosturl.Host(m.PeerURLs[0]))...)
		}
	}
	aside := a.aside("removed")
	name, peerURLs := a.oldSeat(ctx)
	if len(peerURLs) == 0 || len(endpoints) == 0 {
		return append(aside, a.Again...)
	}
	return append(aside, a.additionOf(name, peerURLs, a.etcdctlAt(endpoints), a.Again)...)
}

// oldSeat is the name and the peer URLs of a member that may be missing in its own data: from
// the record of its seed, or, if stock etcd made the data, from discovery.
func (a *agent) oldSeat(ctx context.Context) (name string, peerURLs []string) {
	if self := a.state.Self; self != nil {
		return self.Name, self.PeerURLs
	}
	if r := a.state.Record; r != nil && len(r.PeerURLs) > 0 {
		return r.Name, r.PeerURLs
	}
	provider, err := a.Registry.Open(a.Source, a.env())
	if err != nil {
		return "", nil
	}
	found, err := a.findOnce(ctx, provider, false)
	if err != nil {
		a.Log.Info("discovery does not say which member this node was", zap.Error(err))
		return "", nil
	}
	return found.Peer().Name, found.Peer().PeerURLs
}

// withdrawal is the way out of a roster that cannot be completed.
func (a *agent) withdrawal() []string { return []string{"etcdinit withdraw" + a.Flags} }
