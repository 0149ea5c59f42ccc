package agent

import (
	"cmp"
	"context"

	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// refusal is the data of a decision that ends the run: reason, message, commands. Init adds the facts.
func (a *agent) refusal(ctx context.Context, out decision.Outcome) error {
	e := a.refuse(out)
	if out.Rule != decision.RuleForeignDisk || e.Status == 0 {
		e.Status = out.Status
	}
	switch out.Rule {
	case decision.RuleRemovedDisk:
		e.Commands = a.comeback(ctx)
	case decision.RuleStrangers, decision.RuleOldRecords:
		e.Commands = a.removals(ctx, out)
	default: // the others need no member for their commands
	}
	if e.Status == exit.Disagree {
		e.Msg += "; " + a.place()
	}
	if sleep.Expired(ctx) && (e.Status == exit.Disagree || out.Rule == decision.RuleOtherRuns) {
		e.Msg = context.Cause(ctx).Error() + ": " + e.Msg
	}
	return e
}

// withFacts adds what the run has seen last to its refusal, if err is one.
func (a *agent) withFacts(err error) error {
	e := exit.Refusal(err)
	if e == nil || a.state == nil {
		return err
	}
	f := &exit.Facts{Rule: string(a.rule), DataDir: a.state.DataDir, Self: exit.Member{State: a.disk.String(), DiskID: a.state.DiskID}}
	if a.Discovery.Source != "" {
		f.Source = sourceWords(a.Discovery.Source)
	}
	if a.plan != nil {
		f.Self.Name, f.Self.PeerURLs = a.plan.Self.Name, a.plan.Self.PeerURLs
	}
	if a.state.Kind == seed.Valid {
		f.Self.ClusterID = a.state.ClusterID.String()
	}
	if r := a.state.Record; r != nil {
		f.Self.DiskID = r.DiskID
	}
	for i := range a.view.Peers {
		p := &a.view.Peers[i]
		f.Peers = append(f.Peers, exit.Member{
			Name: p.Member.Name, PeerURLs: p.Member.PeerURLs, Address: p.Last.Addr, State: p.Now.String(),
			ClusterID: cmp.Or(p.Last.ClusterID, p.Last.Answer.ClusterID), DiskID: p.Last.Answer.Disk,
		})
	}
	e.Facts = f
	return err
}
