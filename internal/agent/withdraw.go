package agent

import (
	"context"
	"fmt"
	"strings"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// updateProof adds the last round to the proof, while a seed waits.
func (a *agent) updateProof() {
	if a.disk != decision.DiskPending || a.proof.StillAdvises(&a.view, a.clock()) {
		return
	}
	if !barrier.DiskReplaced(&a.view) {
		a.proof = barrier.Proof{}
		return
	}
	a.proof.AddRound(&a.view, a.clock())
}

// Withdraw takes back this member's seed if it is pending and no write can have been
// acknowledged under its roster. It deletes nothing: it returns the paths that the seed was
// moved to. The next run gives the disk another ID.
func Withdraw(ctx context.Context, node Node) ([]string, error) {
	a := newAgent(Config{Node: node})
	a.dry = true // it answers no peer
	ctx, cancel := sleep.WithTimeout(ctx, a.Timeout)
	defer cancel()
	defer func() { _ = a.close(nil) }() // only a goroutine was started
	if err := a.inspectDisk(); err != nil {
		return nil, err
	}
	if a.disk == decision.DiskRecovering { // the pending seed is next to the data
		etcd := *a.Etcd
		var err error
		if etcd.DataDir, etcd.WALDir, err = seed.RebirthDirs(a.Etcd.DataDir, a.Etcd.WALDir); err != nil {
			return nil, err
		}
		a.Etcd = &etcd
		if err = a.reinspect(); err != nil {
			return nil, err
		}
	}
	if a.disk != decision.DiskPending {
		return nil, &exit.Error{Status: exit.Foreign, Reason: "not-pending", Msg: fmt.Sprintf("nothing to withdraw: %s is %s; only a seed that is bound to a roster and not released can be withdrawn", a.Etcd.DataDir, a.disk)}
	}
	if err := a.findContradiction(ctx); err != nil {
		return nil, err
	}
	if err := a.openBarrier(ctx); err != nil {
		return nil, err
	}
	for {
		a.began = a.clock()
		a.view, a.asked = a.barrier.Round(ctx), true
		if ctx.Err() != nil {
			return nil, a.unproven(ctx)
		}
		if !a.unchanged() {
			return nil, &exit.Error{Status: exit.Disagree, Reason: "not-proven", Msg: "nothing is withdrawn: " + a.Etcd.DataDir + " has changed meanwhile; run this again"}
		}
		a.proof.AddRound(&a.view, a.clock())
		if a.proof.Holds() && a.mayAct() {
			return a.dir.withdraw(a.state, a.Log)
		}
		a.scheduleLookup()
		if a.sleep(ctx, barrier.ProofTime/4, progress.Wait{For: "the proof that no write was acknowledged", Cause: a.proof.Missing}) != nil {
			return nil, a.unproven(ctx)
		}
	}
}

// unproven is the refusal of a withdrawal.
func (a *agent) unproven(ctx context.Context) error {
	if !sleep.Expired(ctx) {
		return a.stopped(ctx)
	}
	out := decision.Outcome{}
	for _, p := range a.view.Peers {
		if !p.Committed {
			out.Peers = append(out.Peers, p)
		}
	}
	return &exit.Error{
		Status: exit.Disagree, Reason: "not-proven",
		Msg: fmt.Sprintf("%s: the seed in %s is not withdrawn: it is not proven that no write was acknowledged under cluster %s: %s; every member of its roster must answer, and %s must run its init while you withdraw",
			context.Cause(ctx), a.Etcd.DataDir, a.state.ClusterID, strings.TrimSuffix(a.proof.Missing+"; "+a.facts().Why(out), "; "), strings.Join(a.facts().Others(), ", ")),
	}
}
