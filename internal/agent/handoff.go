package agent

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdinit/etcdinit/internal/atomicfile"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/seed"
)

// result ends a run that was not refused. It writes the handoff, except in a dry run.
func (a *agent) result() (*Result, error) {
	if !a.barrierOpened.IsZero() {
		a.endSpan("rendezvous", a.barrierOpened)
	}
	r := a.outcome()
	if a.dryAction == WouldWait {
		r.Message = "would wait: " + a.messageEnd
	}
	if !a.dry {
		a.tellRestored()
		if a.disk == decision.DiskOurs && !a.seeded && len(a.Without) > 0 {
			a.warn("--without is only for the first start: take it away now; if other disks are lost one day, it could start a new, empty cluster without the disk that still has the data")
		}
		if s := a.state; len(s.ListedAt) > 0 {
			a.warn("the cluster still has this member's wrong URL " + strings.Join(s.ListedAt, ",") + "; when it has a quorum again, correct the URL: " +
				update(a.etcdctlAt(a.localClientURLs()), s.MemberID.String(), s.Self.PeerURLs))
		}
		if len(a.state.Staged) > 0 {
			if _, err := seed.Unstage(a.Etcd.DataDir, a.Etcd.WALDir); err != nil {
				a.warn("the staged copy of the snapshot stays: " + err.Error())
			}
		}
		if err := a.writeHandoff(r); err != nil {
			return r, err
		}
	}
	r.Warnings, r.Spans = a.warnings, a.spans
	return r, nil
}

// outcome says what became of the directory: from its content or, in a dry run, from the plan.
func (a *agent) outcome() *Result {
	s := a.state
	r := &Result{Action: Kept, DataDir: a.Etcd.DataDir, WALDir: a.Etcd.WALDir, DiskID: s.DiskID}
	switch {
	case a.dryAction != "":
		r.Action = a.dryAction
	case a.seeded:
		r.Action = Seeded
	}
	if s.Kind != seed.Valid {
		if a.plan == nil { // it would wait for its volume first
			return r
		}
		r.Plan, r.MemberID, r.Name, r.Members = a.plan, a.plan.MemberID.String(), a.plan.Self.Name, a.plan.Members
		if a.Quorum == QuorumNone {
			r.ClusterID = a.plan.ClusterID.String()
		}
		r.Message = string(r.Action) + " " + r.Name + " (ID " + r.MemberID + ") in " + r.DataDir
		return r
	}
	if s.Record != nil {
		r.DiskID, r.Restored = s.Record.DiskID, s.Record.Restored
	}
	r.ClusterID, r.MemberID, r.Name, r.Members = s.ClusterID.String(), s.MemberID.String(), s.Self.Name, s.Members
	r.Learner = s.Self.IsLearner
	r.Message = string(r.Action) + " " + r.Name + " (ID " + r.MemberID + ") of cluster " + r.ClusterID + " in " + r.DataDir
	if !a.seeded {
		r.Message = "already initialised as " + describe(s.Self.Name, s.MemberID) + " of cluster " + r.ClusterID + a.messageEnd
		if s.Self.IsLearner {
			r.Message += ", a learner"
		}
	}
	return r
}

// writeHandoff writes the settings that etcd still needs, from the members bucket. Before
// that, it removes the mark of a directory on which an etcd has run.
func (a *agent) writeHandoff(r *Result) error {
	if a.disk == decision.DiskUsed {
		a.warn(a.state.DataDir + " was not released, but an etcd has run on it. It is kept. Check that etcd starts only after etcdinit has finished")
		if err := a.dir.release(a.state); err != nil {
			return err
		}
	}
	r.Handoff = a.handoff(a.state.Self)
	if a.EnvFile != "" {
		env := etcdconf.EnvFile(r.Handoff)
		if a.Etcd.DiscoverySRV != "" && a.Etcd.DiscoverySRVName == "" { // the file empties etcd's own setting, and the next run may read it
			env = append(env, "ETCDINIT_DISCOVERY="+a.Source+"\n"...)
		}
		if err := atomicfile.Write(a.EnvFile, env, 0o644); err != nil {
			return &exit.Error{Status: exit.Write, Reason: "handoff", Msg: "write the handoff (--env-file)", Err: err}
		}
		r.EnvFile = a.EnvFile
	}
	if a.ConfigOut != "" {
		data, err := a.Etcd.Resolved(r.Handoff)
		if err != nil {
			return err
		}
		if err := atomicfile.Write(a.ConfigOut, data, a.modeOfConfig()); err != nil {
			return &exit.Error{Status: exit.Write, Reason: "handoff", Msg: "write the resolved configuration (--config-out)", Err: err}
		}
		r.ConfigOut = a.ConfigOut
	}
	return nil
}

func (a *agent) handoff(self *seed.Member) Handoff {
	h := Handoff{Name: self.Name, AdvertisePeerURLs: self.PeerURLs}
	host := hosturl.FirstHost(self.PeerURLs)
	h.AdvertiseClientURLs = a.advertised(host, self.ClientURLs)
	if a.ListenSelf {
		addr := a.listenSelfAddr(host)
		if !addr.IsValid() {
			a.warn("--listen-self: this member's address is not known (without discovery, give --self-ip) or is not this host's (NAT): the listen URLs stay as they are")
			return h
		}
		h.ListenPeerURLs = etcdconf.ListenSelf(a.Etcd.ListenPeerURLs, addr)
		h.ListenClientURLs = etcdconf.ListenSelf(a.Etcd.ListenClientURLs, addr)
	}
	return h
}

// checkHandoff makes the handoff of the plan, if there is one, and refuses it if etcd could not be
// started with it.
func (a *agent) checkHandoff() error {
	if a.plan == nil {
		return nil
	}
	h := a.handoff(&a.plan.Self)
	if a.ConfigOut != "" || a.CheckHandoff != nil && a.Etcd.File != "" {
		if _, err := a.Etcd.Resolved(h); err != nil {
			return err
		}
	}
	if a.CheckHandoff == nil {
		return nil
	}
	return a.CheckHandoff(h)
}

// listenSelfAddr returns the address for --listen-self: the one that matched, or the one that
// was set, or the IP in the peer URL. It is not valid if this host does not have that address,
// as behind NAT.
func (a *agent) listenSelfAddr(host string) netip.Addr {
	addr := a.SelfIP
	if a.found != nil && a.found.Addr.IsValid() {
		addr = a.found.Addr
	}
	if !addr.IsValid() {
		var err error
		if addr, err = netip.ParseAddr(host); err != nil {
			return netip.Addr{}
		}
	}
	if local, err := a.localAddrs(""); err == nil && !addr.IsLoopback() && !slices.Contains(local, addr) {
		return netip.Addr{}
	}
	return addr
}

// advertised are the client URLs for etcd's start. They are not part of the member's identity.
// The configuration comes first, then discovery's current answer. The stored URLs come last, and
// only if they fit what etcd listens on now.
func (a *agent) advertised(host string, stored []string) []string {
	if len(a.Etcd.AdvertiseClients) > 0 {
		return a.Etcd.AdvertiseClients
	}
	if a.found != nil && a.found.Self >= 0 && len(a.found.Peer().ClientURLs) > 0 {
		return a.found.Peer().ClientURLs
	}
	now := a.clientURLs(host)
	if len(stored) > 0 && (len(now) == 0 || a.fits(stored, host)) {
		return stored
	}
	return now
}

// fits reports whether the stored client URLs match what etcd listens on now: the scheme, and,
// if they have the member's own host, the port. On another host, the port may be mapped.
func (a *agent) fits(stored []string, host string) bool {
	for _, u := range stored {
		if !slices.ContainsFunc(a.Etcd.PublicListeners(), func(l etcdconf.Listener) bool {
			return strings.HasPrefix(u, l.Scheme+"://") && (hosturl.Host(u) != host || strings.HasSuffix(u, ":"+strconv.Itoa(int(l.Port))))
		}) {
			return false
		}
	}
	return true
}

// clientURLs are those of a member on the given host, with the ports of this node's own etcd.
func (a *agent) clientURLs(host string) []string {
	var urls []string
	for _, l := range a.Etcd.PublicListeners() {
		urls = append(urls, l.URL(host))
	}
	return urls
}

// localClientURLs are those of the etcd on this node.
func (a *agent) localClientURLs() []string {
	if len(a.Etcd.AdvertiseClients) > 0 {
		return a.Etcd.AdvertiseClients
	}
	return listenersHere(a.Etcd)
}

// listenersHere lists the client URLs that this node's etcd listens on, as seen from this host.
func listenersHere(cfg *etcdconf.Config) []string { return urlsHere(cfg.ClientListeners()) }

func urlsHere(listeners []etcdconf.Listener) (urls []string) {
	for _, l := range listeners {
		host := l.Host
		if addr, err := netip.ParseAddr(host); host == "" || err == nil && addr.IsUnspecified() {
			host = "127.0.0.1"
		}
		if !l.Unix() {
			urls = append(urls, l.URL(host))
		}
	}
	return urls
}

// warnOfDifferences reports differences between the data and the records that are no reason to
// refuse: a running cluster manages its own members.
func (a *agent) warnOfDifferences(c seed.Comparison, plan *seed.Plan) {
	self := a.state.Self
	if self.Name != c.Wanted.Name && (a.Etcd.Name == "" || a.Etcd.Name == self.Name) {
		a.warn(fmt.Sprintf("the records call this member %s, its data call it %s: the stored name is used", c.Wanted.Name, self.Name))
	}
	if self.IsLearner {
		return
	}
	if len(c.Added)+len(c.Removed) > 0 {
		how := "member add (--learner) and member remove"
		if len(c.Added) == len(c.Removed) && !slices.ContainsFunc(c.Added, func(m seed.Member) bool {
			return !slices.ContainsFunc(c.Removed, func(r seed.Member) bool { return r.Name == m.Name })
		}) {
			how = "member update --peer-urls"
		}
		a.warn(fmt.Sprintf("stored %d members, discovered %d: %s; the stored value is used, a running cluster changes its members by %s",
			len(a.state.Members), len(plan.Members), memberDiff(c), how))
		return
	}
	for _, difference := range a.Etcd.Differences(*self, a.state.Members) {
		a.warn(difference)
	}
}

func memberDiff(c seed.Comparison) string {
	var parts []string
	for _, m := range c.Removed {
		parts = append(parts, "-"+m.Name+"="+strings.Join(m.PeerURLs, ","))
	}
	for _, m := range c.Added {
		parts = append(parts, "+"+m.Name+"="+strings.Join(m.PeerURLs, ","))
	}
	return strings.Join(parts, " ")
}

// modeOfConfig keeps the permissions of the static configuration file.
func (a *agent) modeOfConfig() os.FileMode {
	if info, err := os.Stat(a.Etcd.File); a.Etcd.File != "" && err == nil {
		return info.Mode().Perm()
	}
	return 0o644
}
