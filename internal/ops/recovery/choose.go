package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/diagnosis"
	"github.com/etcdinit/etcdinit/internal/start/restore"
	"github.com/etcdinit/etcdinit/internal/storage/snapshot"
	"github.com/etcdinit/etcdinit/seed"
)

// nothingChanged is the note of every refusal that leaves the old data in place.
const nothingChanged = "Nothing was changed."

// errSurveyed ends the agent of a run that only lists the members' data.
var errSurveyed = errors.New("all members have reported their data")

// Name implements restore.SnapshotSource.
func (b *recovery) Name() string { return b.source.Name }

// Announce lets the barrier report this disk's log position and serve its snapshot.
func (b *recovery) Announce(cfg *barrier.Config) {
	cfg.LogPosition = &b.position
	cfg.Snapshot = b.snapshot
}

// Recovery implements restore.SnapshotSource.
func (b *recovery) Recovery() *diagnosis.Recovery {
	return &diagnosis.Recovery{Of: b.Of, DataDir: b.dataDir, Chosen: b.chosen}
}

// Observe keeps the reports of every round of a dry run, and hides the etcd of a member that has finished.
// A member ends once it has exchanged reports with all others, so a round that is cut short may bring the
// only copy of its report. With RunIfNeeded it then starts etcd, which must not end a slower dry run.
func (b *recovery) Observe(view *barrier.View) {
	if b.Of != 0 {
		return
	}
	b.collect(view)
	for i := range view.Peers {
		p := &view.Peers[i]
		if b.ifNeeded && b.answered[p.Member.ID] && b.runsOnReportedDisk(p) {
			p.HideEtcd("an etcd that has started after its dry run")
		}
	}
}

// runsOnReportedDisk reports whether the peer is an etcd of the cluster that it has reported, and this
// disk has no other cluster.
func (b *recovery) runsOnReportedDisk(p *barrier.PeerView) bool {
	report, reported := b.reports[p.Member.ID]
	if !reported || !p.Status.Etcd() || p.Last.ClusterID != report.Past.ClusterID {
		return false
	}
	return b.here == nil || b.position.ClusterID == p.Last.ClusterID
}

// Outdated implements restore.SnapshotSource.
func (b *recovery) Outdated(view *barrier.View) bool {
	return b.chosen && HasNewer(view, b.Of, b.newest)
}

// forget drops the choice, and returns the error that makes the agent ask for a new one.
func (b *recovery) forget(why string) error {
	b.chosen = false
	return fmt.Errorf("%s (%s): %w", why, &b.newest, restore.ErrChooseAgain)
}

// Choose finds the newest data, once all members have reported theirs.
func (b *recovery) Choose(ctx context.Context, peers restore.Peers) (restore.Choice, error) {
	switch {
	case b.Outdated(&peers.View):
		return restore.Choice{}, b.forget("the old cluster has run again, and a member now has newer data")
	case b.chosen:
	case sleep.Expired(ctx):
		return restore.Choice{}, b.timedOut(ctx, &peers)
	default:
		awaited := b.collect(&peers.View)
		if err := b.needed(&peers, len(awaited) > 0); err != nil {
			return restore.Choice{}, err
		}
		if len(awaited) > 0 {
			return restore.Choice{Awaited: awaited}, nil
		}
		if err := b.chooseNewest(ctx, peers); err != nil {
			return restore.Choice{}, err
		}
	}
	return restore.Choice{Snapshot: b.source, Origin: &seed.Rebirth{Of: b.newest, Here: b.here}}, nil
}

// collect keeps each peer's report, and returns the peers that are still awaited.
func (b *recovery) collect(view *barrier.View) (awaited []barrier.PeerView) {
	for i := range view.Peers {
		p := &view.Peers[i]
		id := p.Member.ID
		if Reported(p, view, b.Of) {
			b.reports[id] = Survivor{id, p.Member.Name, p.Last.URL, *p.Last.Answer.LogPosition}
		} else if !b.mayLeave() {
			delete(b.reports, id)
		}
		b.answered[id] = b.answered[id] || p.GotAnswer
		if _, reported := b.reports[id]; !reported || (b.mayLeave() && !b.answered[id]) {
			awaited = append(awaited, *p)
		}
	}
	return awaited
}

// mayLeave reports whether the members may end without a recovery. Each then stays until the others have
// its report or an etcd needs it, and keeps the reports of those that have left.
func (b *recovery) mayLeave() bool { return b.Of == 0 || b.ifNeeded }

// needed ends a run of RunIfNeeded as soon as the disks that are known make a quorum. wouldWait
// is set if the survey cannot be finished now.
func (b *recovery) needed(peers *restore.Peers, wouldWait bool) error {
	const quorum = "enough members have their data for a quorum"
	if !b.ifNeeded {
		return nil
	}
	etcdRuns := peers.View.CountEtcds() > 0 // A running etcd may need this member for its quorum.
	for id := range b.reports {
		if !b.answered[id] && !etcdRuns {
			return nil
		}
	}
	if r, newest := b.summary(peers); newest != nil && r.CanRestart() {
		b.OnSurvey(r)
		return &SkippedError{quorum}
	}
	if etcdRuns && wouldWait && b.ownClusterHasQuorum(&peers.View) {
		return &SkippedError{quorum}
	}
	return nil
}

// ownClusterHasQuorum reports whether the disks of this disk's cluster are a quorum. Unlike the survey, it
// ignores other clusters, and peer URLs that may only look different. A member whose etcd runs counts
// even with damaged data.
func (b *recovery) ownClusterHasQuorum(view *barrier.View) bool {
	disks := []Survivor{{Past: b.position}}
	for i := range view.Peers {
		p := &view.Peers[i]
		if s, reported := b.reports[p.Member.ID]; reported && s.Past.ClusterID == b.position.ClusterID {
			s.Past.Damaged = s.Past.Damaged && !p.HiddenEtcd
			disks = append(disks, s)
		}
	}
	r, newest := Summarize(disks)
	return newest != nil && r.CanRestart()
}

// survey passes the summary to OnSurvey.
func (b *recovery) survey(peers *restore.Peers) (Survey, *Survivor) {
	r, newest := b.summary(peers)
	b.OnSurvey(r)
	return r, newest
}

// summary compares the disks that have been reported.
func (b *recovery) summary(peers *restore.Peers) (Survey, *Survivor) {
	all := []Survivor{{Name: peers.Plan.Self.Name, Past: b.position}}
	var unknown []Disk
	for i := range peers.View.Peers {
		p := &peers.View.Peers[i]
		if s, reported := b.reports[p.Member.ID]; reported {
			all = append(all, s)
		} else {
			unknown = append(unknown, Disk{Name: p.Member.Name, Unknown: peers.Facts.PeerMessage(p)})
		}
	}
	r, newest := Summarize(all)
	if newest != nil {
		r.Moved = moved(all, newest.Past.Voters, b.members, peers.Plan.Members)
	}
	r.Members = append(r.Members, unknown...)
	slices.SortFunc(r.Members, func(x, y Disk) int { return strings.Compare(x.Name, y.Name) })
	return r, newest
}

// chooseNewest makes the newest data the snapshot of the new cluster, unless that is unsafe.
func (b *recovery) chooseNewest(ctx context.Context, peers restore.Peers) error {
	if err := b.noneElsewhere(ctx, peers); err != nil {
		return err
	}
	_, newest := b.survey(&peers)
	switch {
	case newest != nil && !newest.votes() && !newest.Past.Learner:
		return &exit.Error{
			Status: exit.Unsafe, Reason: exit.ReasonOnlyRemoved,
			Msg:  fmt.Sprintf("the newest data is on %s, which was removed from cluster %s", newest.Name, newest.Past.ClusterID),
			Note: "etcd does not start from a removed member's data. " + nothingChanged,
			Hints: []string{
				"bring back the disk of a member that was not removed, or restore a snapshot",
				"to use the next newest data, move the data on " + newest.Name + " aside",
			},
		}
	case b.Of == 0:
		return errSurveyed
	case newest == nil && b.ifNeeded:
		return &SkippedError{"no member has data of cluster " + b.Of.String()}
	case newest == nil:
		return &exit.Error{
			Status: exit.Unsafe, Reason: exit.ReasonNothingLeft, Msg: "no member has data of cluster " + b.Of.String(), Note: nothingChanged,
			Hints: []string{"check that the volumes are mounted", "if all disks are lost, restore a snapshot with init --restore-snapshot"},
		}
	}
	id, err := types.IDFromString(newest.Past.MemberID)
	if err != nil {
		return err
	}
	found := seed.Past{ClusterID: b.Of, MemberID: id, Term: newest.Past.Term, Index: newest.Past.Index}
	if b.AtLeast.Newer(found) {
		return &exit.Error{
			Status: exit.Unsafe, Reason: exit.ReasonNewestMissing, Msg: "the newest data is older than --at-least: a disk that was there is missing",
			Details: []string{
				exit.Detail("newest", fmt.Sprintf("%d/%d on %s", found.Term, found.Index, newest.Name)),
				exit.Detail("--at-least", fmt.Sprintf("%d/%d", b.AtLeast.Term, b.AtLeast.Index)),
			},
			Note:  nothingChanged,
			Hints: []string{"mount the missing volume", "run with --dry-run on all nodes to see what is left"},
		}
	}
	b.newest = found
	b.chosen = true
	if b.onChosen != nil {
		b.onChosen()
	}
	b.source = seed.Snapshot{Name: fmt.Sprintf("the data of %s, %s", newest.Name, &b.newest), Open: b.openOwn}
	if newest.URL != "" {
		b.source.Open = b.download(ctx, peers, newest).Open
	}
	return nil
}

// download reads the snapshot of another member. If that member is restarted without its data, it
// waits for the others to choose again, so the download gives up then.
func (b *recovery) download(ctx context.Context, peers restore.Peers, from *Survivor) *snapshot.Source {
	url := strings.TrimSuffix(from.URL, "/") + barrier.ContentPath
	source := snapshot.At(b.source.Name, url, peers.Barrier.Transport(hosturl.Host(from.URL)))
	source.OnRetry = func(err error) error {
		peers.OnWait(progress.Wait{For: b.source.Name, Cause: from.Name + " is preparing it: " + err.Error()}.Within(ctx, progress.Interval))
		view := peers.Barrier.Round(ctx)
		for i := range view.Peers {
			p := &view.Peers[i]
			if p.Member.ID != from.ID || !Reported(p, &view, b.Of) {
				continue
			}
			now := p.Last.Answer.LogPosition
			was := &from.Past
			if now.ClusterID != was.ClusterID || now.MemberID != was.MemberID || now.Term != was.Term || now.Index != was.Index {
				return b.forget("the chosen data is no longer on its member")
			}
		}
		return nil
	}
	return source
}

// timedOut is the error if the time has ended before the choice.
func (b *recovery) timedOut(ctx context.Context, peers *restore.Peers) error {
	survey, _ := b.survey(peers)
	var missing []string
	for _, m := range survey.Members {
		if m.Unknown != "" {
			missing = append(missing, m.Unknown)
		}
	}
	e := &exit.Error{
		Status: exit.Disagree, Reason: exit.ReasonPeersDisagree, Msg: "not all members have reported their data",
		Details: append(missing, context.Cause(ctx).Error()), Note: nothingChanged,
		Hints: []string{"run the same command on all nodes at the same time"},
	}
	if len(missing) == 0 {
		e.Msg = "all members have reported their data, but the run did not finish within --timeout"
	}
	return e
}

// noneElsewhere refuses if a member of the old cluster still runs that discovery no longer lists.
// It may be part of a quorum.
func (b *recovery) noneElsewhere(ctx context.Context, peers restore.Peers) error {
	now := peers.Plan
	plan := barrier.Plan{Digest: "old members that discovery does not list", Self: now.MemberID.String()}
	for _, m := range b.members {
		if !slices.ContainsFunc(now.Members, func(n seed.Member) bool { return n.ID == m.ID || hosturl.Same(n.PeerURLs, m.PeerURLs) }) {
			plan.Members = append(plan.Members, barrier.Member{ID: m.ID.String(), Name: m.Name, PeerURLs: m.PeerURLs})
		}
	}
	if len(plan.Members) == 0 {
		return nil
	}
	view, err := peers.Ask(ctx, plan)
	if err != nil {
		return err
	}
	for i := range view.Peers {
		p := &view.Peers[i]
		if p.Status.Etcd() {
			e := peers.Facts.EtcdRuns(decision.Outcome{Peers: []barrier.PeerView{*p}})
			e.Status = exit.Unsafe
			return e
		}
		if !b.hasDiskOf(p.Member.ID) {
			peers.Warn(exit.Message{
				Msg:     "old member " + p.Member.Name + " is not among the discovered peers, so its disk is not considered",
				Details: []string{exit.Detail("peer URL", strings.Join(p.Member.PeerURLs, ","))},
				Hints:   []string{"if that disk still exists, it may hold newer data: add its node to discovery"},
			})
		}
	}
	return nil
}

// hasDiskOf reports whether a node of this run holds the data of the old member with this ID.
func (b *recovery) hasDiskOf(id string) bool {
	for _, s := range b.reports {
		if s.Past.MemberID == id {
			return true
		}
	}
	return b.position.MemberID == id
}
