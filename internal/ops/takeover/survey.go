package takeover

import (
	"context"
	"errors"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
)

// Survey is what the survivors report together.
type Survey struct {
	Preconditions
	Source string          // the endpoint of the survivor that has applied most
	List   etcdclient.List // that survivor's members
}

// survivor is what one member reports.
type survivor struct {
	list          etcdclient.List
	status        etcdclient.Status
	mayHaveQuorum bool
	quorumErr     error // see Preconditions.QuorumErr
	metricsRead   bool
	wasConnected  bool // to the member whose place is taken
}

// Ask asks each survivor. It does not read the data directory, so the caller sets Empty.
func (cfg *Options) Ask(ctx context.Context) (Survey, error) {
	found := Survey{
		SameID: true, Listed: true, Voter: true, NeverStarted: true, MetricsRead: true, NeverConnected: true,
	}
	answered := make(map[types.ID]bool)
	var mostApplied uint64
	var failure error
	for _, endpoint := range etcdclient.TLSFirst(cfg.Endpoints) {
		s, err := cfg.askOne(ctx, endpoint)
		if err != nil {
			if etcdclient.ReasonOf(failure) != etcdclient.Denied {
				failure = err
			}
			cfg.Log.Info("cannot ask a member", zap.String("endpoint", endpoint), zap.Error(err))
			continue
		}
		found.MayHaveQuorum = found.MayHaveQuorum || s.mayHaveQuorum
		if s.quorumErr != nil {
			found.QuorumErr = s.quorumErr
		}
		found.MetricsRead = found.MetricsRead && s.metricsRead
		found.NeverConnected = found.NeverConnected && !s.wasConnected
		if answered[s.status.MemberID] {
			continue
		}
		answered[s.status.MemberID] = true
		found.Reachable++
		found.TooOld = found.TooOld || !etcdversion.Parse(s.status.Version).SendsCompleteDatabase()
		if found.List.ClusterID != 0 && s.list.ClusterID != found.List.ClusterID {
			found.SameID = false
		}
		m, listed := s.list.ByID(cfg.MemberID)
		found.Listed = found.Listed && listed
		found.Voter = found.Voter && listed && !m.IsLearner
		found.NeverStarted = found.NeverStarted && listed && !m.Started()
		if found.Source == "" || s.status.Applied > mostApplied {
			mostApplied = s.status.Applied
			found.Source = endpoint
			found.List = s.list
		}
	}
	if found.Reachable == 0 {
		return Survey{}, cfg.noSurvivor(failure)
	}
	for _, m := range found.List.Voters() {
		found.Voters++
		if answered[m.ID] && m.ID != cfg.MemberID {
			found.ReachableVoters++
		}
	}
	return found, nil
}

// askOne asks one survivor. It counts as one without a quorum only if it reports that itself, or if
// it gives no answer in time and afterwards knows no leader. A request that fails for another
// reason says nothing about the quorum.
func (cfg *Options) askOne(ctx context.Context, endpoint string) (s survivor, err error) {
	client, err := cfg.Connect([]string{endpoint}, nil)
	if err != nil {
		return s, err
	}
	defer client.Close()
	s.list, err = client.LocalList(ctx)
	if err != nil {
		return s, err
	}
	_, listErr := client.List(ctx)
	s.status, err = client.Status(ctx, endpoint)
	if err != nil {
		return s, err
	}
	noQuorum := etcdclient.ReasonOf(listErr) == etcdclient.NoQuorum || errors.Is(listErr, context.DeadlineExceeded)
	s.mayHaveQuorum = listErr == nil || !noQuorum || s.status.Leader != 0
	if !noQuorum && s.status.Leader == 0 {
		s.quorumErr = listErr
	}
	peers, err := client.Peers(ctx, endpoint)
	if err != nil {
		cfg.Log.Warn("cannot read from a member's metrics which peers have connected to it", zap.String("endpoint", endpoint), zap.Error(err))
	}
	s.metricsRead = err == nil
	_, s.wasConnected = peers[cfg.MemberID]
	return s, nil
}
