package drift

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/repair"
	"github.com/etcdinit/etcdinit/internal/shell"
)

// sides are the records and the cluster.
type sides struct {
	peers []discovery.Peer
	known bool // the records are known
	list  etcdclient.List
	asked bool // the cluster has answered
	seen  map[types.ID]MemberStatus
	ctl   string // etcdctl with its endpoints and certificates

	promote string // makes a learner a voter, on its node
}

// healthy counts the voters that answer without an alarm, and those that have a leader.
func (s *sides) healthy() (well, led, voters int) {
	for _, m := range s.list.Voters() {
		voters++
		if seen := s.seen[m.ID]; seen.Err == nil && seen.Status.Leader != 0 {
			led++
			if len(seen.Status.Errors) == 0 {
				well++
			}
		}
	}
	return well, led, voters
}

// rows are the members of the records and of the cluster, sorted by name.
func (s *sides) rows() []Row {
	var rows []Row
	taken := make(map[types.ID]bool)
	for _, p := range s.peers {
		if m, ok := s.list.Of(p.PeerURLs); ok {
			taken[m.ID] = true
			rows = append(rows, s.both(p, m))
			continue
		}
		if m, ok := s.movedFrom(p); ok {
			taken[m.ID] = true
			rows = append(rows, s.moved(p, m))
			continue
		}
		rows = append(rows, s.missing(p))
	}
	for _, m := range s.list.Members {
		if !taken[m.ID] {
			rows = append(rows, s.stranger(m))
		}
	}
	if s.known && len(taken) == 0 && len(s.list.Members) > 0 { // no member is added or removed there
		for i := range rows {
			rows[i].Commands = nil
			rows[i].Why = "the running members are different ones" + ", and the records have none of them: it is another cluster, or it knows its members by other URLs; in the first case, correct the records or stop that etcd; in the second, run etcdinit on its members first, which prints how to tell them the records' URLs"
		}
	}
	slices.SortStableFunc(rows, func(x, y Row) int { return cmp.Compare(x.Name, y.Name) })
	return rows
}

// movedFrom is the listed member with that name whose URLs are in no record.
func (s *sides) movedFrom(p discovery.Peer) (etcdclient.Member, bool) {
	for _, m := range s.list.Members {
		if m.Name == p.Name && !slices.ContainsFunc(s.peers, func(q discovery.Peer) bool { return hosturl.Same(q.PeerURLs, m.PeerURLs) }) {
			return m, true
		}
	}
	return etcdclient.Member{}, false
}

// row is what the cluster says about a member.
func (s *sides) row(m etcdclient.Member) Row {
	seen := s.seen[m.ID]
	row := Row{
		Name: m.Name, ID: m.ID.String(), PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Role: "voter",
		Version: seen.Status.Version, DBSize: seen.Status.DBSize, Applied: seen.Status.Applied,
	}
	switch {
	case m.IsLearner:
		row.Role = "learner"
	case seen.Err == nil && seen.Status.Leader == m.ID:
		row.Role = "leader"
	}
	return row
}

func (s *sides) both(p discovery.Peer, m etcdclient.Member) Row {
	row, seen := s.row(m), s.seen[m.ID]
	row.RecordURLs, row.Name = p.PeerURLs, p.Name
	remove := s.ctl + " member remove " + row.ID
	switch {
	case !m.Started():
		row.State, row.Why = Unstarted, "it was added as a "+row.Role+", and no etcd has run as it: start the service there; if that machine will not start, remove it"
		if !m.IsLearner {
			row.Why = "it was added as a voter, and no etcd has run as it, so the quorum counts a member that does not run: remove it, and let its node join as a learner (--if-running=join)"
		}
		row.Commands = []string{remove}
	case m.IsLearner && seen.Err != nil:
		row.State, row.Why, row.Commands = LearnerUnreachable, seen.Err.Error()+"; start the service there; if that machine will not come back, remove it: a learner has no vote", []string{remove}
	case m.IsLearner:
		row.State, row.Why, row.On, row.Commands = Learner, "it does not vote yet", p.Name, []string{s.promote}
	case seen.Err != nil:
		row.State = Unreachable
		row.Why = seen.Err.Error() + "; start the service there; if its disk is lost, start it with --if-running=replace; if the machine is gone, remove its record and the member"
	case len(seen.Status.Errors) > 0:
		row.State, row.Why = Unhealthy, strings.Join(seen.Status.Errors, "; ")
	default:
		row.State = Same
	}
	return row
}

func (s *sides) moved(p discovery.Peer, m etcdclient.Member) Row {
	row := s.row(m)
	row.RecordURLs, row.Name = p.PeerURLs, p.Name
	row.State = Moved
	row.Why = "the records have it at " + strings.Join(p.PeerURLs, ",") + ", the cluster at " + strings.Join(m.PeerURLs, ",") + ": correct the record, or change the URL in the cluster"
	row.Commands = []string{repair.Update(s.ctl, row.ID, p.PeerURLs)}
	if m.IsLearner { // many releases of etcd forget that, see etcdclient.Client.Touch
		row.Commands = []string{s.ctl + " member remove " + row.ID}
		row.Why += "; a learner must be removed, and added again"
	}
	return row
}

func (s *sides) missing(p discovery.Peer) Row {
	row := Row{Name: p.Name, RecordURLs: p.PeerURLs, State: Missing}
	if !s.asked {
		row.Why = "no running cluster was found"
		return row
	}
	row.Why = "start the service there with --if-running=join, or add the member manually first; if it should not join, remove its record"
	row.Commands = []string{s.ctl + " member add " + shell.Word(p.Name) + " --learner --peer-urls=" + shell.Word(strings.Join(p.PeerURLs, ","))}
	return row
}

func (s *sides) stranger(m etcdclient.Member) Row {
	row := s.row(m)
	row.Name = cmp.Or(row.Name, "("+row.ID+")")
	if !s.known {
		row.State = Same
		if s.seen[m.ID].Err != nil {
			row.State, row.Why = Unreachable, s.seen[m.ID].Err.Error()
		}
		return row
	}
	row.State, row.Why = Unknown, "the cluster has it, but there is no record: publish its record, or, if it should leave, stop it and remove it"
	row.Commands = []string{s.ctl + " member remove " + row.ID}
	if well, voters := s.after(m); !m.IsLearner && well <= voters/2 {
		row.Why += fmt.Sprintf("; do not remove it now: only %d of the %d voters that are left would be healthy, which is no quorum", well, voters)
		row.Commands = nil
	}
	return row
}

// after counts the voters that are left without one member, and how many of them have a leader.
func (s *sides) after(without etcdclient.Member) (led, voters int) {
	rest := sides{list: etcdclient.List{Members: slices.DeleteFunc(slices.Clone(s.list.Members), func(m etcdclient.Member) bool { return m.ID == without.ID })}, seen: s.seen}
	_, led, voters = rest.healthy()
	return led, voters
}
