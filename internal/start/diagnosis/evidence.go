package diagnosis

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/seed"
)

// evidence is what the conditions of the hint table read. The caller of hints sets only the fields
// that its topic needs. hintTable shows which conditions belong to which topic.
type evidence struct {
	*Facts
	peers  []barrier.PeerView // the awaited peers or, for a directory with data, the running ones
	groups []group            // the findings of a wait, the likeliest first

	stored, wanted         seed.Member // this member according to its data, and according to discovery
	listNamesThisNamespace bool        // the settings list the members of this pod's namespace

	path string // a file that cannot be written
	err  error  // why it cannot
}

// condition is a column of the hint table.
type condition func(*evidence) bool

func always(*evidence) bool { return true }

func never(*evidence) bool { return false }

func anyOf(conditions ...condition) condition {
	return func(e *evidence) bool {
		return slices.ContainsFunc(conditions, func(holds condition) bool { return holds(e) })
	}
}

func inPod(e *evidence) bool { return e.Pod }

// ownPodUnpublished reports that this pod's own name does not resolve, and it has no contact with a peer.
func ownPodUnpublished(e *evidence) bool {
	return e.Pod && e.View.SelfProbe.Cause == barrier.CauseDNS && !e.hasContact()
}

// ownListenerRefuses reports that this pod listens, but can connect neither to itself nor to a peer.
func ownListenerRefuses(e *evidence) bool {
	listens := e.BarrierAge > 0 && !e.Dry // BarrierAge is how long this node has answered its peers.
	return e.Pod && listens && e.View.SelfProbe.Cause == barrier.CauseConnectionRefused && !e.hasContact()
}

// ownPodCutOff reports that this pod cannot even reach itself, so a missing answer shows nothing about a peer.
func ownPodCutOff(e *evidence) bool { return ownPodUnpublished(e) || ownListenerRefuses(e) }

// meshIntercepts reports that connections are cut, as when they are redirected to a sidecar.
func meshIntercepts(e *evidence) bool {
	isCut := func(p barrier.PeerView) bool { return p.LastProbe.Cause == barrier.CauseConnectionCut }
	return e.Pod && slices.ContainsFunc(e.peers, isCut)
}

// hasContact reports that a peer has answered this node, or has connected to it.
func (e *evidence) hasContact() bool {
	return slices.ContainsFunc(e.View.Peers, func(p barrier.PeerView) bool { return !unreachable(&p) || p.Contacted })
}

// onlyLaterPodsMissing reports that exactly the pods that a StatefulSet starts after this one are unreachable.
func onlyLaterPodsMissing(e *evidence) bool {
	own := ordinal(e.Plan.Self.Name)
	if !e.Pod || own < 0 || len(e.peers) == 0 {
		return false
	}
	earlierAwaited := slices.ContainsFunc(e.peers, func(p barrier.PeerView) bool { return ordinal(p.Member.Name) <= own })
	laterAnswers := slices.ContainsFunc(e.View.Peers, func(p barrier.PeerView) bool {
		return ordinal(p.Member.Name) > own && !unreachable(&p)
	})
	return !earlierAwaited && !laterAnswers
}

// podExists reports that an unreachable pod has an address, so Kubernetes has created it.
func podExists(e *evidence) bool {
	return e.Pod && slices.ContainsFunc(e.peers, func(p barrier.PeerView) bool {
		return unreachable(&p) && (p.Contacted || p.LastProbe.Cause != barrier.CauseDNS)
	})
}

// ordinal returns the number at the end of a pod's name, or -1. Only hints use it, never a decision.
func ordinal(name string) int {
	i := strings.LastIndexByte(name, '-')
	n, err := strconv.ParseUint(name[i+1:], 10, 31)
	if i < 0 || err != nil {
		return -1
	}
	return int(n)
}

// minorityMayBeLeftOut reports that some peers show no sign of life, and that --without can take more names.
// That flag does not apply to a recovery or a restore in place.
func minorityMayBeLeftOut(e *evidence) bool {
	return e.Recovery == nil && len(e.missingPeers()) > 0 && len(e.Without) < e.maxLeftOut()
}

// missingPeers returns the awaited peers that neither answer nor connect. If a name server has
// not answered in time, here or on the peer, that peer may well be running, so it is not among them.
func (e *evidence) missingPeers() []barrier.PeerView {
	return slices.DeleteFunc(slices.Clone(e.peers), func(p barrier.PeerView) bool {
		cause := p.LastProbe.Cause
		lookupTimedOut := cause == barrier.CauseLookupExpired || cause == barrier.CausePeerLookup
		return !unreachable(&p) || p.Contacted || lookupTimedOut
	})
}

// maxLeftOut is the largest minority of the members, which is the limit of --without.
func (e *evidence) maxLeftOut() int { return (len(e.Plan.Members) - 1) / 2 }

// otherMemberAnswers reports that a voter's client URL leads to another member.
func otherMemberAnswers(e *evidence) bool {
	_, ok := errors.AsType[*etcdclient.WrongMemberError](e.Join.Cause.Err)
	return ok
}

// learnerRuns reports that another node's learner has started, and is not known to be unreachable.
func learnerRuns(e *evidence) bool {
	return slices.ContainsFunc(e.Join.List.Members, func(m etcdclient.Member) bool {
		return m.IsLearner && m.Started() && m.ID != e.Join.OwnMember.ID && m.ID != e.Join.DeadLearner.ID
	})
}

func learnerIsDead(e *evidence) bool {
	dead, listed := e.Join.List.ByID(e.Join.DeadLearner.ID)
	return listed && dead.IsLearner && dead.ID != e.Join.OwnMember.ID
}

// hostOwnsData reports that this host is named like the stored member, and not like the discovered one.
func hostOwnsData(e *evidence) bool { return e.namedLike(e.stored) && !e.namedLike(e.wanted) }

func (e *evidence) namedLike(m seed.Member) bool {
	host := hosturl.Canonical(e.Hostname)
	same := func(name string) bool {
		name = hosturl.Canonical(name)
		return host == name || shortFormOf(host, name) || shortFormOf(name, host)
	}
	return host != "" && (same(m.Name) || same(hosturl.FirstHost(m.PeerURLs)))
}

// foundByName reports that a setting names this node's member, so its address does not matter.
func foundByName(e *evidence) bool { return e.SelfName != "" || e.FromInitialCluster }

func foundByAddress(e *evidence) bool { return !foundByName(e) }

func listNamesThisNamespace(e *evidence) bool { return e.listNamesThisNamespace }

func clusterRuns(e *evidence) bool { return len(e.peers) > 0 }

// storedShortName reports that the stored and the discovered host differ only by a search domain.
func storedShortName(e *evidence) bool {
	stored := hosturl.Canonical(hosturl.FirstHost(e.stored.PeerURLs))
	wanted := hosturl.Canonical(hosturl.FirstHost(e.wanted.PeerURLs))
	return shortFormOf(stored, wanted) || shortFormOf(wanted, stored)
}

func shortFormOf(short, full string) bool { return short != "" && strings.HasPrefix(full, short+".") }

// pathIsWrong reports that a writable directory would not help, for example because the file is a directory.
func pathIsWrong(e *evidence) bool {
	return !errors.Is(e.err, fs.ErrPermission) && !errors.Is(e.err, syscall.EROFS) && !errors.Is(e.err, fs.ErrNotExist)
}

func belowRun(e *evidence) bool { return e.runtimeDirectory() != "" }

// runtimeDirectory returns the file's directory relative to /run, or "" if it is not below /run.
func (e *evidence) runtimeDirectory() string {
	dir := filepath.ToSlash(filepath.Dir(e.path))
	for _, run := range []string{"/run/", "/var/run/"} {
		if name, ok := strings.CutPrefix(dir, run); ok {
			return name
		}
	}
	return ""
}
