package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/seed"
)

// disagreement is the refusal when the members have not agreed in time.
func (f *Facts) disagreement(out decision.Outcome) *exit.Error {
	return &exit.Error{Reason: "peers-disagree", Msg: fmt.Sprintf("not all %d members agree to start: %s; %s", len(f.Plan.Members), f.Why(out), f.Committed())}
}

// pendingRefusal is the error of a pending seed whose time is over: what is missing, and the
// way out if there is one.
func (f *Facts) pendingRefusal(out decision.Outcome) *exit.Error {
	e := f.disagreement(out)
	if f.Disk == decision.DiskNoMetadata {
		e.Reason = "first-edition-seed"
		e.Msg += "; it was made by an earlier version of etcdinit: if none of its members was started, move it aside on every node"
		e.Commands = f.aside("first-edition")
		return e
	}
	if reason, words, commands := f.wayOut(); reason != "" {
		e.Reason, e.Commands = reason, commands
		e.Msg += "; " + words
	} else if !slices.ContainsFunc(out.Peers, func(p barrier.PeerView) bool { return p.Status != barrier.Unreachable }) {
		e.Msg += "; where the same command has already succeeded, start etcd: this node then continues"
	}
	return e
}

// wayOut says how to give up a roster that cannot be completed, as far as the answers and the records
// show that. A seed that was never released has no vote, so it can always be moved aside.
func (f *Facts) wayOut() (reason, words string, commands []string) {
	const everywhere = "move this seed aside on each node that is bound to this roster"
	// Nothing is known about nodes that do not answer: they may have been released, and have data.
	const pending = "move this seed aside on each node where etcdinit inspect says (pending); if it was released on any, that node may have data: start etcd there instead, and this node continues"
	var bound []string
	for _, m := range f.View.Plan.Members {
		if slices.Contains(f.Without, m.Name) && f.View.Roster.Disk(m.ID) != "" {
			bound = append(bound, m.Name)
		}
	}
	switch diff := MemberDiff(f.Drift); {
	case f.Disk != decision.DiskPending:
		return "", "", nil
	case f.Proof.Holds():
		return "roster-lost", "no write can have been acknowledged: too many of its disks have never been released; withdraw the seed on each of these nodes, while init runs on the others", []string{f.Commands.Etcdinit("withdraw")}
	case f.Proof.TooFew:
		return "disks-lost", "the remaining disks cannot show whether a write was acknowledged on the lost ones: bring one of those back if you can; if they are lost for good, " + everywhere, f.aside("disks-lost")
	case len(bound) > 0:
		return "without-bound", "--without has no effect here: this seed is bound to the disk of " + strings.Join(bound, ", ") + " too; if that is lost for good, " + pending + "; then start again with --without", f.aside("disks-lost")
	case diff != "":
		return "records-changed", "the records have other members than this seed (" + diff + "); if they are right, " + pending, f.aside("old-records")
	}
	return "", "", nil
}

// contradictionWords says what a check after the release has shown.
func (f *Facts) contradictionWords(out decision.Outcome) string {
	if len(out.Peers) > 0 {
		return fmt.Sprintf("the etcd at %s lists %s as started", at(out.Peers), f.me())
	}
	return fmt.Sprintf("another run that is bound to the same roster (at %s) answers at this member's own URL %s", f.View.SelfLast.Addr, f.View.SelfLast.URL)
}

func MemberDiff(c seed.Comparison) string {
	var parts []string
	for _, m := range c.Removed {
		parts = append(parts, "-"+m.Name+"="+strings.Join(m.PeerURLs, ","))
	}
	for _, m := range c.Added {
		parts = append(parts, "+"+m.Name+"="+strings.Join(m.PeerURLs, ","))
	}
	return strings.Join(parts, " ")
}
