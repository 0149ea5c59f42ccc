package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/shell"
	"github.com/etcdinit/etcdinit/internal/sleep"
)

// Standing compares a member's record with the running cluster.
type Standing string

// The standings. All but the first are differences.
const (
	StandingSame        Standing = "same"
	StandingMissing     Standing = "not in the cluster"
	StandingStranger    Standing = "no record"
	StandingMoved       Standing = "another peer URL"
	StandingDown        Standing = "silent"
	StandingUnwell      Standing = "unwell"
	StandingUnstarted   Standing = "never started"
	StandingLearner     Standing = "learner"
	StandingLearnerDown Standing = "silent learner"
)

// MemberRow is one member: what the records say, and what the running cluster says.
type MemberRow struct {
	Name     string   `json:"name"`
	Standing Standing `json:"standing"`
	// Why says in words what differs.
	Why string `json:"why,omitempty"`
	// Commands fix the difference, in order. Each works as printed on any host that reaches
	// the client ports; On is the node that a command is for, if it is for one node.
	Commands []string `json:"commands,omitempty"`
	On       string   `json:"on,omitempty"`

	RecordURLs []string `json:"recordURLs,omitempty"` // peer URLs by the records
	ID         string   `json:"id,omitempty"`
	PeerURLs   []string `json:"peerURLs,omitempty"` // by the cluster
	ClientURLs []string `json:"clientURLs,omitempty"`
	Role       string   `json:"role,omitempty"` // leader, voter, learner
	Version    string   `json:"version,omitempty"`
	DBSize     int64    `json:"dbSize,omitempty"` // bytes
	Applied    uint64   `json:"applied,omitempty"`
}

// MembersReport shows the records and the running cluster side by side.
type MembersReport struct {
	ClusterID string      `json:"clusterID,omitempty"`
	Members   []MemberRow `json:"members"`
	// Records and Cluster say why one of the two is unknown.
	Records string `json:"recordsError,omitempty"`
	Cluster string `json:"clusterError,omitempty"`
	// Healthy is how many of the Voters answer without an alarm.
	Healthy int `json:"healthy"`
	led     int // how many have a leader; one alarm makes all voters unhealthy
	Voters  int `json:"voters"`
}

func (r *MembersReport) noQuorum() bool { return r.Voters > 0 && r.led <= r.Voters/2 }

// Differences counts the members that differ from the records.
func (r *MembersReport) Differences() int {
	n := 0
	for _, m := range r.Members {
		if m.Standing != StandingSame {
			n++
		}
	}
	return n
}

// MemberStatus is what a listed member says about itself.
type MemberStatus struct {
	Status etcdclient.Status
	Err    error
}

// Members asks discovery and the running cluster, and changes nothing. endpoints are client
// URLs; without any, those of the records are asked. If one side is unknown, the report says
// so; if both are, that is an error.
func Members(ctx context.Context, cfg Config, endpoints []string) (*MembersReport, error) {
	a := newAgent(cfg)
	ctx, cancel := sleep.WithTimeout(ctx, a.Timeout)
	defer cancel()
	report := &MembersReport{}
	peers, err := a.recordsNow(ctx)
	if err != nil {
		report.Records = err.Error()
	}
	if len(endpoints) == 0 {
		endpoints = a.recordEndpoints(peers)
	}
	found := &addressBook{}
	found.update(peers)
	list, seen, lerr := a.askCluster(ctx, endpoints, found.dial)
	if lerr != nil {
		report.Cluster = lerr.Error()
	} else {
		report.ClusterID = list.ClusterID.String()
	}
	if sleep.Canceled(ctx) {
		return nil, fmt.Errorf("%w while asking for the members", context.Cause(ctx))
	}
	if err != nil && lerr != nil {
		return report, &exit.Error{Status: exit.Disagree, Reason: "nothing-known", Msg: "neither the records nor a running cluster are known: " + report.Records, Err: lerr}
	}
	side := sides{peers: peers, known: err == nil, list: list, asked: lerr == nil, seen: seen, ctl: a.etcdctlAt(healthyEndpoints(list, seen, endpoints)), promote: a.promotion()}
	report.Members = side.rows()
	report.Healthy, report.led, report.Voters = side.healthy()
	if report.noQuorum() { // every command needs a quorum
		for i := range report.Members {
			report.Members[i].Commands = nil
		}
	}
	return report, nil
}

// recordsNow asks discovery once, and waits restartBudget for the answer.
func (a *agent) recordsNow(ctx context.Context) ([]discovery.Peer, error) {
	provider, err := a.Registry.Open(a.Source, a.env())
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, restartBudget) // the cluster must be asked, too
	defer cancel()
	return a.peersNow(ctx, provider, false)
}

// recordEndpoints are the client URLs in the records, or else each peer's host with the client
// port of this node's own configuration.
func (a *agent) recordEndpoints(peers []discovery.Peer) []string {
	var urls []string
	for _, p := range peers {
		if len(p.ClientURLs) > 0 {
			urls = append(urls, p.ClientURLs...)
			continue
		}
		for _, u := range p.PeerURLs {
			urls = append(urls, a.clientURLs(hosturl.Host(u))...)
		}
	}
	if len(urls) == 0 {
		urls = a.localClientURLs()
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}

// askCluster lists the members and asks each of them.
func (a *agent) askCluster(ctx context.Context, endpoints []string, dial barrier.DialFunc) (etcdclient.List, map[types.ID]MemberStatus, error) {
	link, err := a.Admit(endpoints, dial)
	if err != nil {
		return etcdclient.List{}, nil, err
	}
	defer link.Close()
	list, err := link.List(ctx)
	if err != nil && ctx.Err() == nil { // without a quorum, a member still knows its own list
		if local, lerr := link.LocalList(ctx); lerr == nil {
			list, err = local, nil
		}
	}
	if err != nil {
		return list, nil, err
	}
	seen := make(map[types.ID]MemberStatus, len(list.Members))
	for _, m := range list.Members {
		s, err := link.StatusOf(ctx, m)
		seen[m.ID] = MemberStatus{s, err}
	}
	return list, seen, nil
}

func healthyEndpoints(list etcdclient.List, seen map[types.ID]MemberStatus, otherwise []string) []string {
	var urls []string
	for _, m := range list.Members {
		if s := seen[m.ID]; s.Err == nil && !m.IsLearner {
			urls = append(urls, m.ClientURLs...)
		}
	}
	if len(urls) == 0 {
		return otherwise
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}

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
func (s *sides) rows() []MemberRow {
	var rows []MemberRow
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
			rows[i].Why = "the running members are different ones" + strangeCluster
		}
	}
	slices.SortStableFunc(rows, func(x, y MemberRow) int { return cmp.Compare(x.Name, y.Name) })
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
func (s *sides) row(m etcdclient.Member) MemberRow {
	seen := s.seen[m.ID]
	row := MemberRow{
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

func (s *sides) both(p discovery.Peer, m etcdclient.Member) MemberRow {
	row, seen := s.row(m), s.seen[m.ID]
	row.RecordURLs, row.Name = p.PeerURLs, p.Name
	remove := s.ctl + " member remove " + row.ID
	switch {
	case !m.Started():
		row.Standing, row.Why = StandingUnstarted, "it was added as a "+row.Role+", and no etcd has run as it: start the service there; if that machine will not start, remove it"
		if !m.IsLearner {
			row.Why = "it was added as a voter, and no etcd has run as it, so the quorum counts a member that does not run: remove it, and let its node join as a learner (--if-running=join)"
		}
		row.Commands = []string{remove}
	case m.IsLearner && seen.Err != nil:
		row.Standing, row.Why, row.Commands = StandingLearnerDown, seen.Err.Error()+"; start the service there; if that machine will not come back, remove it: a learner has no vote", []string{remove}
	case m.IsLearner:
		row.Standing, row.Why, row.On, row.Commands = StandingLearner, "it does not vote yet", p.Name, []string{s.promote}
	case seen.Err != nil:
		row.Standing = StandingDown
		row.Why = seen.Err.Error() + "; start the service there; if its disk is lost, start it with --if-running=replace; if the machine is gone, remove its record and the member"
	case len(seen.Status.Errors) > 0:
		row.Standing, row.Why = StandingUnwell, strings.Join(seen.Status.Errors, "; ")
	default:
		row.Standing = StandingSame
	}
	return row
}

func (s *sides) moved(p discovery.Peer, m etcdclient.Member) MemberRow {
	row := s.row(m)
	row.RecordURLs, row.Name = p.PeerURLs, p.Name
	row.Standing = StandingMoved
	row.Why = "the records have it at " + strings.Join(p.PeerURLs, ",") + ", the cluster at " + strings.Join(m.PeerURLs, ",") + ": correct the record, or change the URL in the cluster"
	row.Commands = []string{update(s.ctl, row.ID, p.PeerURLs)}
	if m.IsLearner { // many releases of etcd forget that, see etcdclient.Client.Touch
		row.Commands = []string{s.ctl + " member remove " + row.ID}
		row.Why += "; a learner must be removed, and added again"
	}
	return row
}

func (s *sides) missing(p discovery.Peer) MemberRow {
	row := MemberRow{Name: p.Name, RecordURLs: p.PeerURLs, Standing: StandingMissing}
	if !s.asked {
		row.Why = "no running cluster was found"
		return row
	}
	row.Why = "start the service there with --if-running=join, or add the member manually first; if it should not join, remove its record"
	row.Commands = []string{s.ctl + " member add " + shell.Word(p.Name) + " --learner --peer-urls=" + shell.Word(strings.Join(p.PeerURLs, ","))}
	return row
}

func (s *sides) stranger(m etcdclient.Member) MemberRow {
	row := s.row(m)
	row.Name = cmp.Or(row.Name, "("+row.ID+")")
	if !s.known {
		row.Standing = StandingSame
		if s.seen[m.ID].Err != nil {
			row.Standing, row.Why = StandingDown, s.seen[m.ID].Err.Error()
		}
		return row
	}
	row.Standing, row.Why = StandingStranger, "the cluster has it, but there is no record: publish its record, or, if it should leave, stop it and remove it"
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

// MembersDiffer is the error for a report with differences; nil if there are none.
func MembersDiffer(r *MembersReport) error {
	switch n := r.Differences(); {
	case r.Cluster != "":
		return &exit.Error{Status: exit.Disagree, Reason: "no-cluster", Msg: "no running cluster was found", Err: errors.New(r.Cluster)}
	case r.Records != "":
		return &exit.Error{Status: exit.Disagree, Reason: "no-records", Msg: "the records are not known", Err: errors.New(r.Records)}
	case r.noQuorum():
		return &exit.Error{
			Status: exit.Disagree, Reason: "no-quorum",
			Msg: fmt.Sprintf("the cluster has no quorum: %d of its %d voters have a leader; start the others; if most disks are lost for good, stop etcd on every node and run etcdinit rescue --rebirth --dry-run on all of them", r.led, r.Voters),
		}
	case n > 0:
		return &exit.Error{Status: exit.Disagree, Reason: "members-differ", Msg: fmt.Sprintf("%d of %d members differ from the records", n, len(r.Members))}
	}
	return nil
}
