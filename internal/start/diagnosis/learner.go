package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/join"
)

// The messages of this file are for a node that was added as a learner, and whose seed is still pending.

func awaitConnections(f *Facts, out decision.Outcome) progress.Wait {
	what := fmt.Sprintf("the members to connect to this node (%d of %d)", f.Join.ConnectedVoters, len(f.Join.List.Voters()))
	return await(what, connectedSoFar)(f, out)
}

func connectedSoFar(f *Facts, _ decision.Outcome) exit.Message {
	return exit.Message{
		Msg:     fmt.Sprintf("%d of %d voters have connected to this node so far", f.Join.ConnectedVoters, len(f.Join.List.Voters())),
		Details: f.connections(),
	}
}

func tooFewConnected(f *Facts, _ decision.Outcome) exit.Message {
	c := &f.Join
	return exit.Message{
		Msg: fmt.Sprintf("only %d of %d voters connected to this node within %s",
			c.ConnectedVoters, len(c.List.Voters()), join.ConnectTimeout),
		Details: f.connections(),
		Hints: []string{
			"check that the members resolve this peer URL to this host, and start this node again once they do",
			"check that no firewall blocks its port",
		},
	}
}

func membersOnLocalhost(f *Facts, _ decision.Outcome) exit.Message {
	return exit.Message{
		Msg: "the members advertise localhost as their peer URL, so a new member cannot reach them", Details: f.connections(),
		Hints: []string{"set initial-advertise-peer-urls on each of them, and restart them one by one"},
	}
}

func startedFromCopy(f *Facts, _ decision.Outcome) exit.Message {
	return exit.Message{
		Msg: f.shortName() + " has already started from a copy of this disk", Details: f.entryDetails(),
		Note:  "etcd has never run on this disk, and two etcds must not share a member ID.",
		Hints: []string{"find the machine that has the copy, and keep only one of the two"},
	}
}

// connections lists the voters that have connected to this node's learner, and those that have not.
func (f *Facts) connections() []string {
	var connected, missing []string
	for _, v := range f.Join.List.Voters() {
		if i := slices.IndexFunc(f.Join.Callers, func(c barrier.Caller) bool { return c.From == v.ID.String() }); i >= 0 {
			connected = append(connected, f.memberName(v)+" (as "+strings.Join(f.Join.Callers[i].PeerURLs, ",")+")")
		} else {
			missing = append(missing, f.memberName(v))
		}
	}
	return []string{
		exit.Detail("learner", f.State.MemberID.String()+" at "+strings.Join(f.Plan.Self.PeerURLs, ",")),
		exit.Detail("connected", strings.Join(connected, ", ")),
		exit.Detail("not connected", strings.Join(missing, ", ")),
	}
}
