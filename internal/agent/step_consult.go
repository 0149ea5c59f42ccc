package agent

import (
	"context"
	"fmt"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/sleep"
)

// consult asks the running cluster for its members and, if it matters, for their health. If
// that is not possible now, the result is Hindered; only an error in this node's certificates
// ends the run.
func (a *agent) consult(ctx context.Context) error {
	defer a.span("consult")()
	c := &a.cluster
	last, since := *c, c.lostSince
	if a.clock()-c.asked-c.waited > callTime { // the process may have slept since, and no member could call it
		c.listening = 0
	}
	c.says, c.why, c.lostSince, c.asked = decision.Running{Asked: true, Several: a.severalClusters()}, "", 0, a.clock()
	c.waited, c.silent = 0, make(map[types.ID]error)
	defer func() { c.answered = a.clock() }()
	if a.Admit == nil {
		return settings("if-running", "this command does not change a running cluster", nil)
	}
	err := a.connect()
	if err == nil {
		c.list, err = c.conn.Cluster.List(ctx)
	}
	switch {
	case err != nil && sleep.Canceled(ctx):
		return a.stopped(ctx)
	case err != nil && sleep.Expired(ctx) && last.why != "": // the last answer still holds
		c.says, c.why, c.says.Asked = last.says, last.why, true
		return nil
	case err != nil:
		return a.keepHindrance(err)
	}
	if other := a.otherCluster(); other != "" {
		c.says.Several, c.why = true, other
		return nil
	}
	c.mine, c.says.Mine = a.ownEntry(c.list)
	if c.says.Strangers = len(a.strangers(c.list)) > 0; !c.says.Strangers {
		c.strange = 0
	} else if c.strange == 0 {
		c.strange = c.asked
	}
	c.says.Recent = c.asked-c.strange < recordsTime
	c.says.Few = len(c.list.Voters()) < fewVoters
	if a.disk == decision.DiskJoining {
		a.consultAsJoiner(ctx)
		return nil
	}
	a.checkEntry(ctx, since)
	a.findDeadLearner(ctx)
	if err := c.refused; err != nil && !a.roomAgain() { // the reason of the last failed attempt counts until it passes
		if etcdclient.ReasonOf(err) != etcdclient.LearnerLimit || c.asked-c.tried >= triedAgain {
			c.refused = nil
		}
		kept := a.keepHindrance(err)
		c.why = a.turnWords(etcdclient.ReasonOf(err)) + c.why
		return kept
	}
	a.checkSize(ctx)
	a.checkVersion(ctx)
	return nil
}

// consultAsJoiner asks what matters to the learner whose seed is on this disk.
func (a *agent) consultAsJoiner(ctx context.Context) {
	c := &a.cluster
	if c.says.Ours = !a.state.Pending; c.says.Ours && c.says.Mine == decision.OldLearner {
		_, err := a.statusOf(ctx, c.mine)
		c.says.Answers = err == nil
	}
	a.stillListed()
	a.proveURL(ctx)
	if c.says.Proved && !a.fed && !a.state.Fed && a.hasShortLog(ctx) {
		a.fed = true
		a.Log.Info("not fed: the cluster has few entries, and the leader sends them")
	}
	c.says.Feed = !a.fed && !a.state.Fed
}

// checkEntry checks the entry with this node's URLs: may it be replaced? For a lost disk, since is when
// the answer first was yes.
func (a *agent) checkEntry(ctx context.Context, since time.Duration) {
	c := &a.cluster
	switch c.says.Mine {
	case decision.OldVoter:
		if a.IfRunning == decision.Replace {
			a.checkSteady(ctx, since)
		}
	case decision.OldLearner:
		_, err := a.statusOf(ctx, c.mine)
		c.says.Answers = err == nil
		if why := a.whyOthers(ctx); why != "" && !c.says.Answers && a.IfRunning != decision.Refuse { // its name may lead to another machine only from this node
			c.says.Hindered, c.why = true, why
		}
	case decision.NewLearner: // removed even if no member can be added now: the voter that is down may be a lost disk, which is replaced only when there is no learner
		if why := a.whyOthers(ctx); why != "" {
			c.says.Hindered, c.why = true, why
		}
	case decision.Absent, decision.NewVoter:
	}
}

// checkSize asks how large the cluster's database is. It must fit here before anything is changed: the
// member whose disk is lost would be gone, and a learner that never gets its data would keep all others
// out. If no voter says it, it is asked again when the database is copied.
func (a *agent) checkSize(ctx context.Context) {
	c := &a.cluster
	for _, m := range c.list.Voters() {
		if m.ID == c.mine.ID {
			continue
		}
		if s, err := a.statusOf(ctx, m); err == nil {
			c.dbSize = s.DBSize
			a.checkQuota()
			return
		}
	}
}

// checkQuota finds a quota that is smaller than the cluster's database: the new member would raise an
// alarm that makes the whole cluster read-only. If it is not set here, etcd may get it in another way,
// unless exec passes it all its flags.
func (a *agent) checkQuota() {
	c := &a.cluster
	quota, set := a.Etcd.Quota()
	if c.dbSize < quota {
		return
	}
	if set || a.Handoff.Check != nil {
		c.says.Full = true
	} else {
		a.warn(fmt.Sprintf(quotaWords, quota, "more")) // the same words while it grows, so that it is said once
	}
}
