package agent

import (
	"context"
	"errors"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/panics"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/restartcheck"
)

// restarts reports whether this run restarts a member whose data has passed the check of the disk.
func (a *agent) restarts() bool {
	hasData := a.disk == decision.DiskOurs || a.disk == decision.DiskUsed
	checked := a.verified == a.state || a.RestartCheck == decision.CheckOff
	return hasData && checked && !a.seeded && !a.recovers()
}

// tolerates reports whether the run must go on after err, because it is a restart and err is not on the
// list of reasons that may stop one.
func (a *agent) tolerates(err error) bool {
	return err != nil && a.restarts() && !restartcheck.MayStop(err)
}

// warnInstead reports an error that does not stop a restart. what is the thing that has failed.
func (a *agent) warnInstead(what string, err error) {
	m := exit.Message{Msg: what + ", which does not stop a member with data", Details: []string{err.Error()}}
	if bug, ok := errors.AsType[*panics.Error](err); ok {
		m.Details = append(m.Details, strings.Split(strings.ReplaceAll(bug.Stack, "\t", "  "), "\n")...)
		m.Hints = []string{"please report this bug with all of these lines"}
	}
	a.warnOf(m)
}

// enforceRefusals runs the loop, and lets only the listed reasons stop a restart. After any other error
// or a panic, what has not been asked yet counts as no answer, and the evidence so far decides.
func (a *agent) enforceRefusals(ctx context.Context, loop func() error) error {
	err := panics.Catch(loop)
	if !a.tolerates(err) {
		if bug, ok := errors.AsType[*panics.Error](err); ok {
			panic(bug) // package app reports it
		}
		return err
	}
	a.warnInstead("the restart check has failed", err)

	in := a.input(true)
	in.Asked = true
	in.Restart = decision.Restart{Verdict: a.restart.LastVerdict(a.state)}
	if in.Discovered == decision.DiscoveredUnasked {
		in.Discovered = decision.DiscoveredNothing
		if restartcheck.MayStop(a.restart.Mismatch) { // an earlier answer has named another member
			in.Discovered = decision.DiscoveredOther
		}
	}
	out := decision.Decide(in)
	a.rule = out.Rule
	if out.Step == decision.StepRefuse {
		if refusal := a.refusal(ctx, out); !a.tolerates(refusal) {
			return refusal
		}
	}
	if a.dry {
		a.dryAction = WouldKeep
	}
	return nil
}
