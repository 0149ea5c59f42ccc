package saver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/sleep"
)

const (
	// retryPause is the wait before the cluster is asked again for a member to read from.
	retryPause = time.Second
	// catchUpTime is how long a member may take to apply what was committed when it was chosen.
	catchUpTime = 2 * time.Second
	catchUpPoll = 20 * time.Millisecond
)

// source is a client URL from which the snapshot might be read.
type source struct {
	endpoint  string
	member    etcdclient.Member // zero if it is not known who is at the endpoint
	clusterID types.ID
	client    etcdclient.Cluster // of this endpoint alone; nil if it could not be opened
	status    etcdclient.Status
	err       error // why it cannot be used
}

func (s *source) close() {
	if s.client != nil {
		_ = s.client.Close() // it only reads
	}
}

// findSource asks the cluster until a member can be read from. The caller closes it.
func (r *run) findSource(ctx context.Context) (*source, error) {
	ctx, cancel := sleep.WithTimeout(ctx, r.Timeout)
	defer cancel()
	defer r.OnWait(progress.Wait{})
	var problems []string
	for attempt := 1; ; attempt++ {
		cluster, err := r.Locate(ctx)
		if err != nil {
			return nil, err
		}
		chosen, rejected := r.choose(ctx, cluster)
		if chosen != nil {
			return chosen, nil
		}
		if i := slices.IndexFunc(rejected, isDenied); i >= 0 {
			return nil, etcdclient.AccessDenied([]string{rejected[i].endpoint}, rejected[i].err)
		}
		if problems == nil || !sleep.Over(ctx) { // an attempt that was cut short shows only the timeout
			problems = describe(rejected)
		}
		cause := strings.Join(exit.Message{Details: problems}.Evidence(), "; ")
		r.OnWait(progress.Wait{For: "a healthy member", Attempt: attempt, Cause: cause}.Within(ctx, retryPause))
		if err = sleep.For(ctx, retryPause); sleep.Canceled(ctx) {
			return nil, fmt.Errorf("%w while looking for a healthy member", err)
		}
		if err != nil {
			return nil, &exit.Error{
				Status: exit.Disagree, Reason: "backup-no-source", Msg: "found no healthy member to read a snapshot from",
				Details: problems, Note: nothingSaved,
				Hints: []string{
					"run etcdinit members with the same configuration to see what is wrong",
					"to copy the possibly outdated data of a member without a quorum, use etcdctl snapshot save",
				},
			}
		}
	}
}

func isDenied(s *source) bool { return etcdclient.ReasonOf(s.err) == etcdclient.Denied }

func describe(rejected []*source) []string {
	var lines []string
	for _, s := range rejected {
		lines = append(lines, exit.Detail(cmp.Or(s.member.Name, "cannot ask"), s.err.Error()))
	}
	return slices.Compact(lines)
}

// choose asks the cluster once. It returns the best source, or else why each one was rejected.
func (r *run) choose(ctx context.Context, cluster Cluster) (chosen *source, rejected []*source) {
	list, err := listMembers(ctx, cluster)
	if err != nil {
		return nil, []*source{{endpoint: strings.Join(cluster.Endpoints, ", "), err: err}}
	}
	sources := survey(ctx, cluster, list)
	var committed uint64
	for _, s := range sources {
		if s.err == nil {
			committed = max(committed, s.status.Committed)
		}
	}
	slices.SortStableFunc(sources, func(a, b *source) int {
		return cmp.Or(cmp.Compare(r.rank(a), r.rank(b)), cmp.Compare(b.status.Applied, a.status.Applied))
	})
	for _, s := range sources {
		if chosen == nil && s.err == nil {
			if s.err = s.catchUp(ctx, committed); s.err == nil {
				chosen = s
				continue
			}
		}
		s.close()
	}
	if chosen != nil {
		return chosen, nil
	}
	return nil, sources
}

// rank orders the sources: followers, the leader, and then members whose stream has failed.
func (r *run) rank(s *source) int {
	switch {
	case r.failed[s.member.ID]:
		return 2
	case s.status.Leader == s.status.MemberID:
		return 1
	}
	return 0
}

func listMembers(ctx context.Context, cluster Cluster) (etcdclient.List, error) {
	client, err := cluster.Connect(cluster.Endpoints)
	if err != nil {
		return etcdclient.List{}, err
	}
	defer client.Close()
	return client.LocalList(ctx)
}

// survey asks for the status at the voters' client URLs, and at the given endpoints: from behind a
// tunnel or a load balancer, only those can be reached.
func survey(ctx context.Context, cluster Cluster, list etcdclient.List) []*source {
	var sources []*source
	add := func(endpoint string, m etcdclient.Member) {
		if !slices.ContainsFunc(sources, func(s *source) bool { return s.endpoint == endpoint }) {
			sources = append(sources, &source{endpoint: endpoint, member: m, clusterID: list.ClusterID})
		}
	}
	for _, m := range list.Voters() {
		for _, endpoint := range m.ClientURLs {
			add(endpoint, m)
		}
	}
	for _, endpoint := range cluster.Endpoints {
		add(endpoint, etcdclient.Member{})
	}
	var asking sync.WaitGroup
	for _, s := range sources {
		asking.Go(func() { s.err = s.ask(ctx, cluster, list) })
	}
	asking.Wait()
	return sources
}

func (s *source) ask(ctx context.Context, cluster Cluster, list etcdclient.List) error {
	client, err := cluster.Connect([]string{s.endpoint})
	if err != nil {
		return err
	}
	s.client = client
	if s.status, err = client.Status(ctx, s.endpoint); err != nil {
		return err
	}
	m, listed := list.ByID(s.status.MemberID)
	if !listed {
		return fmt.Errorf("the etcd at %s is not a member of cluster %s", s.endpoint, list.ClusterID)
	}
	s.member = m
	return unhealthy(s.status)
}

// unhealthy says why a member's data must not become the newest snapshot, or returns nil. A
// NOSPACE alarm is no reason: the data is complete, and a backup is due before the repair.
func unhealthy(status etcdclient.Status) error {
	switch {
	case status.IsLearner:
		return errors.New("it is a learner")
	case status.Leader == 0:
		return errors.New("it has no leader")
	case slices.ContainsFunc(status.Alarms, func(a etcdclient.Alarm) bool {
		return a.Kind == etcdclient.Corrupt && (a.Member == status.MemberID || a.Member == 0)
	}):
		return errors.New("it has a CORRUPT alarm")
	}
	return nil
}

// catchUp waits until the member has applied every write that was acknowledged before the run,
// and leaves its latest status in s.
func (s *source) catchUp(ctx context.Context, committed uint64) error {
	// From etcd 3.5 on this is a linearizable read, so it also fails on a member that is cut off
	// and has not noticed yet.
	list, err := s.client.List(ctx)
	if err != nil {
		return err
	}
	if list.ClusterID != s.clusterID {
		return fmt.Errorf("the etcd at %s is in cluster %s, not %s", s.endpoint, list.ClusterID, s.clusterID)
	}
	for deadline := time.Now().Add(catchUpTime); ; {
		if s.status, err = s.client.Status(ctx, s.endpoint); err != nil {
			return err
		}
		if s.status.MemberID != s.member.ID {
			return fmt.Errorf("another member answers at %s now", s.endpoint)
		}
		if err = unhealthy(s.status); err != nil || s.status.Applied >= committed {
			return err
		}
		if time.Now().After(deadline) || sleep.For(ctx, catchUpPoll) != nil {
			return fmt.Errorf("it is %d entries behind", committed-s.status.Applied)
		}
	}
}
