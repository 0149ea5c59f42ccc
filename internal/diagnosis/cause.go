package diagnosis

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/join"
	"github.com/etcdinit/etcdinit/internal/phrase"
)

// ClusterRefused explains a request that the running cluster has refused for good. Any other error,
// also nil, is returned as it is.
func ClusterRefused(err error) error {
	if _, known := errors.AsType[*etcdclient.Error](err); !known {
		return err
	}
	return &exit.Error{Status: exit.Unsafe, Reason: "cluster-refused", Msg: "the running cluster does not accept this node", Err: err}
}

// JoinWarnings lists what a poll could not check.
func JoinWarnings(s *join.Status, etcd *etcdconf.Config) (warnings []string) {
	if s.MayExceedQuota {
		quota, _ := etcd.Quota()
		warnings = append(warnings, fmt.Sprintf(quotaWords, quota, "more")) // the same text while it grows, so it is logged once
	}
	if s.VersionUnknown {
		warnings = append(warnings, "it is not known which etcd will run here, and it may be too old for the cluster's data; --etcd-version says it")
	}
	return warnings
}

// joinCause says why this node cannot join now.
func (f *Facts) joinCause() string {
	c, mine := &f.Join.Cause, &f.Join.Mine
	member, lost := phrase.Member(c.Member.Name, c.Member.ID), phrase.Member(mine.Name, mine.ID)
	switch c.Kind {
	case join.None:
	case join.RequestFailed:
		return f.failedRequest(c.Err)
	case join.OtherCluster:
		asked := fmt.Sprintf("cluster %s answers at %s, and ", f.Join.List.ClusterID, strings.Join(f.Join.Endpoints, ","))
		if c.URL == "" {
			return asked + f.Plan.Self.Name + " was added to " + c.ClusterID
		}
		return asked + c.ClusterID + " at " + c.URL
	case join.NotListed:
		return "it does not list member " + f.State.MemberID.String()
	case join.LearnerConnected:
		return member + " is connected to learner " + mine.ID.String() + ": it runs on another machine"
	case join.LearnerNotCalled:
		return "no member calls this node for learner " + mine.ID.String() + " yet: another machine may be that member"
	case join.HasLearner:
		return "it has a learner, " + member
	case join.VoterUnreachable:
		return c.Err.Error() + f.lostToo(c.Member)
	case join.VoterAlarm:
		return c.Member.Name + " says: " + strings.Join(c.Status.Errors, ", ")
	case join.NoLeader:
		return "none of the others is the leader"
	case join.NotFollowing:
		return fmt.Sprintf("member %s does not follow the leader, %s", c.Status.MemberID, c.Leader.MemberID)
	case join.Lagging:
		return fmt.Sprintf("member %s has applied entry %d of %d", c.Status.MemberID, c.Status.Applied, c.Leader.Committed)
	case join.StillAnswers:
		return "member " + lost + " answers at " + strings.Join(mine.ClientURLs, ",") + ": it runs elsewhere"
	case join.NotCalling:
		return member + " does not call this node when it calls the member whose disk is lost: it sees another host behind that name, or its connection to the old host has not timed out yet, which takes minutes after a loss of power"
	case join.NoMetrics:
		return member + " does not report its peer traffic at " + strings.Join(c.Member.ClientURLs, ",") + " (/metrics): remove listen-client-http-urls from its configuration, if it is set"
	case join.StillSends:
		return member + " hears from member " + lost + ": it runs elsewhere"
	case join.GracePeriod:
		return fmt.Sprintf("all others have been healthy since %s; the member is replaced after --replace-after %s", c.Since.UTC().Format(time.TimeOnly), f.ReplaceAfter)
	case join.NeedsVersion:
		return fmt.Sprintf("%s runs etcd %s, and it is not known which etcd will run here: one of 3.6 or newer would end the whole cluster for good; say it with --etcd-version", c.Member.Name, c.Version)
	case join.EtcdTooOld, join.LastOfMinor:
		return fmt.Sprintf("etcd %s will run here, but the cluster's data have the format of %s (%s); install etcd of that minor or newer", f.EtcdVersion, c.Version, c.Member.Name)
	case join.EtcdTooNew:
		return fmt.Sprintf("etcd %s will run here, and the cluster runs %s (%s): it, or the members that run, would end, because a cluster is upgraded by one minor at a time; install etcd of the cluster's minor", f.EtcdVersion, c.Version, c.Member.Name)
	}
	return ""
}

// versionReason is the reason of a refusal for the version of the etcd here.
func versionReason(kind join.Kind) string {
	switch kind {
	case join.NeedsVersion:
		return "etcd-unknown"
	case join.EtcdTooNew:
		return "etcd-too-new"
	default: // the only other cause of that refusal
		return "etcd-too-old"
	}
}

// failedRequest adds to etcd's own error what it leaves out.
func (f *Facts) failedRequest(err error) string {
	switch etcdclient.ReasonOf(err) {
	case etcdclient.LearnerLimit:
		return "a cluster accepts one new member at a time, and " + f.otherLearners() + " must become a voter first: " + err.Error()
	case etcdclient.Unhealthy:
		return "a cluster accepts a new member only when all its voters have been connected for five seconds: " + err.Error()
	case etcdclient.Unreachable, etcdclient.NoQuorum:
		for i := range f.View.Peers {
			if down, _ := f.withoutQuorum(f.View.Peers[i].Last.Members); down && f.View.Peers[i].Status.Etcd() {
				return err.Error() + f.downWords()
			}
		}
	default: // the error says it all
	}
	return err.Error()
}

// otherLearners names the learners that block this node.
func (f *Facts) otherLearners() string {
	var list []string
	for _, m := range f.Join.List.Members {
		if !m.IsLearner || m.ID == f.Join.Mine.ID {
			continue
		}
		text := phrase.Member(cmp.Or(m.Name, f.plannedName(m.PeerURLs)), m.ID)
		if m.ID == f.Join.DeadLearner.ID {
			text += ", which does not answer anywhere (if its machine will not come back: " + f.Commands.Etcdctl(f.Join.Endpoints) + " member remove " + m.ID.String() + "),"
		}
		list = append(list, text)
	}
	return strings.Join(list, " and ")
}

// lostToo says that the disk of another voter is empty as well. The two nodes then wait for each other.
func (f *Facts) lostToo(m etcdclient.Member) string {
	if slices.ContainsFunc(f.View.Peers, func(p barrier.PeerView) bool {
		return hosturl.Same(p.Member.PeerURLs, m.PeerURLs) && (p.Status == barrier.IsWaiting || p.Status == barrier.IsPrepared)
	}) {
		return "; its disk is lost, too, so a human must replace one of the two: --if-running=refuse prints the commands"
	}
	return ""
}

// unknownMembers names the listed members that discovery lacks.
func (f *Facts) unknownMembers() (list []string) {
	for _, m := range join.Unknown(f.Join.List, f.Plan) {
		list = append(list, phrase.Member(m.Name, m.ID)+" at "+strings.Join(m.PeerURLs, ","))
	}
	return list
}
