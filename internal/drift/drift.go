// Package drift compares the discovered peers with the member list of the running cluster. It
// reports each difference with the command that fixes it, and changes nothing. It implements
// etcdinit members.
package drift

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/peerset"
	"github.com/etcdinit/etcdinit/internal/repair"
	"github.com/etcdinit/etcdinit/internal/sleep"
)

// State compares a member's record with the running cluster.
type State string

// The standings. All but the first are differences.
const (
	Same               State = "same"
	Missing            State = "not in the cluster"
	Unknown            State = "no record"
	Moved              State = "another peer URL"
	Unreachable        State = "silent"
	Unhealthy          State = "unwell"
	Unstarted          State = "never started"
	Learner            State = "learner"
	LearnerUnreachable State = "silent learner"
)

// Row is one member: what the records say, and what the running cluster says.
type Row struct {
	Name  string `json:"name"`
	State State  `json:"standing"`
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

// Report shows the records and the running cluster side by side.
type Report struct {
	ClusterID string `json:"clusterID,omitempty"`
	Members   []Row  `json:"members"`
	// Records and Cluster say why one of the two is unknown.
	Records string `json:"recordsError,omitempty"`
	Cluster string `json:"clusterError,omitempty"`
	// Healthy is how many of the Voters answer without an alarm.
	Healthy int `json:"healthy"`
	led     int // how many have a leader; one alarm makes all voters unhealthy
	Voters  int `json:"voters"`
}

func (r *Report) noQuorum() bool { return r.Voters > 0 && r.led <= r.Voters/2 }

// Differences counts the members that differ from the records.
func (r *Report) Differences() int {
	n := 0
	for _, m := range r.Members {
		if m.State != Same {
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

// Options are the settings of a comparison.
type Options struct {
	Finder    *peerset.Finder
	Endpoints []string // client URLs; without any, the discovered peers are asked
	Connect   etcdclient.Connect
	Commands  repair.Commands
	Timeout   time.Duration // 0 means no limit
}

// Compare asks discovery and the running cluster, and changes nothing. If one side is unknown, the
// report says so. If both are, that is an error.
func Compare(ctx context.Context, o Options) (*Report, error) {
	ctx, cancel := sleep.WithTimeout(ctx, o.Timeout)
	defer cancel()
	report := &Report{}
	peers, err := o.discover(ctx)
	if err != nil {
		report.Records = err.Error()
	}
	endpoints := o.Endpoints
	if len(endpoints) == 0 {
		endpoints = o.Finder.Endpoints(peers)
	}
	found := &peerset.AddressBook{}
	found.Update(peers)
	list, seen, lerr := o.askCluster(ctx, endpoints, found.Dial)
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
	side := sides{peers: peers, known: err == nil, list: list, asked: lerr == nil, seen: seen, ctl: o.Commands.Etcdctl(healthyEndpoints(list, seen, endpoints)), promote: o.Commands.Promote()}
	report.Members = side.rows()
	report.Healthy, report.led, report.Voters = side.healthy()
	if report.noQuorum() { // every command needs a quorum
		for i := range report.Members {
			report.Members[i].Commands = nil
		}
	}
	return report, nil
}

// discover asks discovery once, and briefly: the cluster must be asked, too.
func (o *Options) discover(ctx context.Context) ([]discovery.Peer, error) {
	provider, err := o.Finder.Open()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, peerset.QuickTime)
	defer cancel()
	return o.Finder.PeersNow(ctx, provider, false)
}

// askCluster lists the members and asks each of them.
func (o *Options) askCluster(ctx context.Context, endpoints []string, dial etcdclient.DialFunc) (etcdclient.List, map[types.ID]MemberStatus, error) {
	link, err := o.Connect(endpoints, dial)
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

// Differs is the error for a report with differences; nil if there are none.
func Differs(r *Report) error {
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
