package agent

import (
	"context"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/phrase"
	"github.com/etcdinit/etcdinit/internal/sleep"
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

// Check compares a valid directory with discovery, as a restart does, and with the running
// members, and writes nothing. It returns the warnings. A seed that is not released is no error.
func Check(ctx context.Context, node Node, state *seed.State) ([]string, error) {
	a := newAgent(Config{Node: node})
	a.dry = true
	ctx, cancel := sleep.WithTimeout(ctx, a.Timeout)
	defer cancel()
	a.warnOfConfig()
	defer func() { _ = a.close(nil) }() // only a goroutine was started
	a.setState(state)
	for {
		out := decision.Decide(a.input(sleep.Expired(ctx)))
		if out.Step == decision.StepOpenBarrier {
			return a.warnings, nil
		}
		done, err := a.dryAct(ctx, out)
		switch {
		case err != nil:
			return a.warnings, err
		case done:
			return a.warnings, a.notRemoved(ctx)
		}
	}
}

// notRemoved refuses the data of a member that was removed while it was down. The data do not say
// so, and an etcd that starts with them ends at once.
func (a *agent) notRemoved(ctx context.Context) error {
	if a.disk != decision.DiskOurs {
		return nil
	}
	view, err := a.askPeersOnce(ctx)
	if err != nil {
		a.Log.Info("the other members cannot be asked", zap.Error(err))
		return nil
	}
	var without []barrier.PeerView
	for i := range view.Peers {
		switch p := &view.Peers[i]; {
		case p.Now == barrier.Removed:
			without = append(without, *p)
		case p.Now.Etcd() && p.Now != barrier.Runs:
			return nil // an old list may lack this member
		}
	}
	if len(without) == 0 {
		return nil
	}
	s := a.state
	return &exit.Error{
		Status: exit.Foreign, Reason: "removed", Commands: a.comeback(ctx),
		Msg: fmt.Sprintf("%s holds %s, which was removed from cluster %s while it was down: the etcd at %s does not list it, and an etcd that starts with these data ends at once; start this node's service again after the member add",
			s.DataDir, phrase.Member(s.Self.Name, s.MemberID), s.ClusterID, at(without)),
	}
}
