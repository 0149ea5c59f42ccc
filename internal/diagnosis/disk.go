package diagnosis

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/phrase"
	"github.com/etcdinit/etcdinit/internal/repair"
	"github.com/etcdinit/etcdinit/internal/shell"
	"github.com/etcdinit/etcdinit/seed"
)

// Sound returns the refusal for a directory that is not valid, or nil.
func Sound(s *seed.State) error {
	if s.Kind == seed.Broken {
		return broken(s)
	}
	return nil
}

// Startable returns the refusal for a directory that is valid, but from which etcd would not
// start as a member; or nil.
func Startable(s *seed.State) error {
	switch {
	case s.Rebirth != "":
		return &exit.Error{
			Status: exit.Unsafe, Reason: "rebirth-unfinished",
			Msg: "etcdinit rescue --rebirth has not finished in " + s.DataDir + ": other members may run the new cluster already (its seed is in " + s.Rebirth + "), so do not start etcd here; " +
				"run the same rescue command again, on every node",
		}
	case s.Kind != seed.Valid:
		return Sound(s)
	case slices.Contains(s.Removed, s.MemberID):
		return &exit.Error{Status: exit.Foreign, Reason: "removed", Msg: fmt.Sprintf("%s holds member %s, which was removed from cluster %s: etcd would not start from it; "+
			"move this directory aside and add the member again (etcdctl member add --learner), or attach the right volume", s.DataDir, s.MemberID, s.ClusterID)}
	case s.Self == nil:
		return &exit.Error{Status: exit.Foreign, Reason: "unnamed", Msg: fmt.Sprintf("%s holds the log of member %s of cluster %s, but not yet the member itself: it was added with etcdctl member add and has not caught up, so its name and URLs are not known here; "+
			"start etcd once as etcdctl member add said (name, initial-cluster, initial-cluster-state existing)", s.DataDir, s.MemberID, s.ClusterID)}
	}
	return nil
}

// broken is the refusal for a directory that is not valid.
func broken(s *seed.State) error {
	if s.Misplaced {
		e := &exit.Error{Status: exit.Damaged, Reason: "misplaced", Msg: s.Reason + "; nothing was changed: check that the volume is mounted, and that data-dir and wal-dir are the right paths"}
		if s.LogLost {
			e.Msg += "; if that volume is lost, move the rest aside, then remove and re-add this member"
		}
		return e
	}
	e := &exit.Error{Status: exit.Damaged, Reason: "damaged", Msg: "data directory is not valid: " + s.Reason + "; nothing was changed"}
	switch db := filepath.Join(s.DataDir, "member", "snap", "db"); {
	case s.Rebuildable:
		e.Msg += ": move the database aside, and the next start of etcd makes a new one from the log"
		e.Commands = []string{"mv " + shell.Word(db) + " " + shell.Word(db+".damaged")}
	case s.LogLost:
		e.Msg += ": move it aside and keep it for analysis, then remove and re-add this member (a member that lost its log must not come back under its old ID)"
	case s.ForeignOnly:
		e.Commands = repair.MoveAside(s, "", "not-etcd")
	}
	return e
}

// Committed says what an interrupted run leaves behind.
func (f *Facts) Committed() string {
	switch {
	case f.Disk == decision.DiskPending || f.Disk == decision.DiskNoMetadata || f.Disk == decision.DiskJoining:
		return "the seed in " + f.Etcd.DataDir + " stays, not released: the next run continues from there"
	case f.Seeded:
		return "the seed in " + f.Etcd.DataDir + " is complete"
	case f.Disk == decision.DiskPrepared:
		return "no member data was written"
	}
	return "nothing was written"
}

// OnDisk says what the directory has now, so that a human knows whether anything was
// written. state is nil if the directory cannot be read.
func (f *Facts) OnDisk(state *seed.State) string {
	dir := f.Etcd.DataDir
	switch {
	case state == nil:
		return "the committed state cannot be read"
	case state.Kind == seed.Empty && state.DiskID != "":
		return "nothing is committed but the disk ID in " + dir
	case state.Kind == seed.Empty:
		return "nothing is committed"
	case state.Kind != seed.Valid:
		return "the committed state is incomplete (etcdinit inspect says why)"
	case state.Pending:
		return "the seed in " + dir + " is committed, not released"
	case f.Released:
		return "the seed in " + dir + " is committed and released"
	case f.Seeded:
		return "the seed in " + dir + " is committed"
	}
	return "the data in " + dir + " are unchanged"
}

// packageDefault is the refusal for the one-member localhost cluster that a distribution's
// package starts when it is installed. If it has a record, etcdinit has made it.
func (f *Facts) packageDefault(size int) *exit.Error {
	s := f.State
	origin, commands := "that the etcd package started when it was installed", []string{"systemctl stop etcd"}
	if s.Record != nil {
		origin, commands = "that etcdinit seeded", nil
	}
	return &exit.Error{
		Status: exit.Foreign, Reason: "package-default",
		Msg: fmt.Sprintf("%s holds the one-member cluster %s of %s at %s %s, not a member of this %d-member cluster; if it is not in use, stop it and move it aside, then run this again",
			s.DataDir, s.ClusterID, phrase.Member(s.Self.Name, s.MemberID), strings.Join(s.Self.PeerURLs, ","), origin, size),
		Commands: append(commands, f.aside("package-default")...),
	}
}

// otherToken is the refusal for a pending seed that was made for another token.
func (f *Facts) otherToken() *exit.Error {
	s := f.State
	stored := "another one"
	if s.Record != nil {
		stored = s.Record.Token
	}
	return &exit.Error{
		Reason: "another-token",
		Msg: fmt.Sprintf("%s holds a seed that was never released, for %s of cluster %s with the initial-cluster-token %s, and the configuration says %s; set the token back, or move the seed aside: no etcd has run on it",
			s.DataDir, phrase.Member(s.Self.Name, s.MemberID), s.ClusterID, stored, f.Etcd.Token()),
		Commands: f.aside("another-token"),
	}
}

// ForeignData is the refusal for another member's data.
func (f *Facts) ForeignData(c seed.Comparison, plan *seed.Plan, record discovery.Peer, running []barrier.PeerView) error {
	s := f.State
	if s.PackageDefault {
		return f.packageDefault(len(plan.Members))
	}
	wanted := strings.Join(c.Wanted.PeerURLs, ",")
	if s.Pending && s.Pristine && c.StoredSelf.Name == c.Wanted.Name { // otherwise it may be another node's volume
		return &exit.Error{
			Status: exit.Foreign, Reason: "foreign-seed",
			Msg: fmt.Sprintf("%s holds a seed that was never released, for %s at %s of cluster %s, and this node is %s at %s; if that is right now, move the seed aside: no etcd has run on it",
				s.DataDir, phrase.Member(c.StoredSelf.Name, s.MemberID), strings.Join(c.StoredSelf.PeerURLs, ","), s.ClusterID, phrase.Member(c.Wanted.Name, plan.MemberID), wanted),
			Commands: f.aside("not-released"),
		}
	}
	e := &exit.Error{
		Status: exit.Foreign, Reason: "foreign-data",
		Msg: fmt.Sprintf("volume %s belongs to %s at %s of cluster %s, this node is %s at %s: nothing was changed; ",
			f.Etcd.DataDir, phrase.Member(c.StoredSelf.Name, s.MemberID), strings.Join(c.StoredSelf.PeerURLs, ","), s.ClusterID, phrase.Member(c.Wanted.Name, plan.MemberID), wanted),
	}
	if AddressOf(c.StoredSelf.PeerURLs, record) {
		e.Reason = "address-stored"
		e.Msg += "the data have this node's address, the records have its name: start etcd here as it was started before, and run this command; then stop it, and start it with etcdinit again"
		e.Commands = []string{
			repair.Update(f.etcdctl([]barrier.PeerView{{Last: barrier.ProbeResult{URL: c.StoredSelf.PeerURLs[0]}}}), s.MemberID.String(), c.Wanted.PeerURLs),
		}
		return e
	}
	correct := repair.Update(f.etcdctl(running), s.MemberID.String(), c.Wanted.PeerURLs)
	switch same := c.StoredSelf.Name == c.Wanted.Name; {
	case same && len(running) > 0:
		e.Msg += "its cluster runs, and lists it at the old URL: if that has changed, tell the cluster, and start this again"
		e.Commands = []string{correct}
	case same:
		e.Msg += "if this member's URL has changed, put the old record back, start the cluster, and change the URL there first (" + repair.Update("etcdctl", s.MemberID.String(), c.Wanted.PeerURLs) + "); if the " + f.volume() + " is left from an earlier cluster, use a fresh one"
	default:
		e.Msg += "attach the " + f.volume() + " of " + c.Wanted.Name + ", or give this node the address of " + c.StoredSelf.Name
		if len(running) > 0 {
			e.Msg += "; or, if " + c.StoredSelf.Name + " has got this new name, tell its cluster: " + correct
		}
	}
	return e
}

// WrongScheme says why the peers of this member would call it in vain, because etcd now listens with TLS and
// its URL is http, or the reverse; "" if that is not so. A cluster of one has no peers.
func (f *Facts) WrongScheme() string {
	if f.Disk != decision.DiskOurs || f.State.Self == nil || len(f.State.Members) < 2 {
		return ""
	}
	stored, scheme := f.State.Self.PeerURLs, f.Etcd.PeerTLS.Scheme()
	if len(stored) == 0 || slices.ContainsFunc(stored, func(u string) bool { return strings.HasPrefix(u, scheme+"://") }) {
		return ""
	}
	return fmt.Sprintf("the cluster reaches %s at %s, and etcd's configuration says %s for peers: the other members cannot reach it", f.State.Self.Name, strings.Join(stored, ","), scheme)
}

// SchemeRefusal is final if an etcd of the cluster has answered, and has no new URL for this member.
func SchemeRefusal(words string, running []barrier.PeerView) *exit.Error {
	const undo = "undo that change of the configuration; a running cluster changes between http and https as etcd's own documentation describes"
	if len(running) == 0 {
		return &exit.Error{Status: exit.Disagree, Reason: "peer-scheme", Msg: words + "; nothing was changed, and no other member answers, so it is unknown whether the cluster has a new URL for it; if it has none, " + undo}
	}
	return &exit.Error{Status: exit.Config, Reason: "peer-scheme", Msg: words + "; nothing was changed: " + undo}
}

// volume names a data directory's storage, in the words of this environment.
func (f *Facts) volume() string {
	if f.Pod {
		return "volume (PVC)"
	}
	return "volume"
}

// AddressOf reports whether the stored URLs have an address of this node's record, at its
// port.
func AddressOf(stored []string, record discovery.Peer) bool {
	for _, u := range stored {
		addr, err := netip.ParseAddr(hosturl.Host(u))
		if err != nil || !slices.Contains(record.Addrs, addr.Unmap()) || !strings.HasSuffix(u, ":"+strconv.Itoa(int(record.Port))) {
			return false
		}
	}
	return len(stored) > 0
}

// copiedRefusal is the refusal for the data of a member that runs on another host.
func (f *Facts) copiedRefusal() *exit.Error {
	s, last := f.State, &f.View.SelfLast
	who := "another run of etcdinit with this member's ID"
	if last.Kind == barrier.Etcd {
		who = "an etcd of its cluster " + last.ClusterID
	}
	return &exit.Error{Reason: "disk-copied", Msg: fmt.Sprintf("%s holds %s, no record has this node's addresses, and %s answers at the member's URL %s (from %s): this is a copy of its disk, or two machines run as this member; nothing was changed; stop one of them, or wipe the copy (%s)",
		s.DataDir, phrase.Member(s.Self.Name, s.MemberID), who, last.URL, last.Addr, f.Mismatch)}
}

// RemovedWhileDown is the refusal for the data of a member that the given peers no longer list.
func (f *Facts) RemovedWhileDown(peers []barrier.PeerView) *exit.Error {
	s := f.State
	return &exit.Error{
		Status: exit.Foreign, Reason: "removed", Commands: f.Comeback(),
		Msg: fmt.Sprintf("%s holds %s, which was removed from cluster %s while it was down: the etcd at %s does not list it, and an etcd that starts with these data ends at once; start this node's service again after the member add",
			s.DataDir, phrase.Member(s.Self.Name, s.MemberID), s.ClusterID, at(peers)),
	}
}
