package diagnosis

import (
	"fmt"
	"slices"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/seed"
)

// MembersDiffer is the warning for a restart whose database and discovery have different members.
// discovered is the number of members in discovery.
func MembersDiffer(s *seed.State, c seed.Comparison, discovered int) exit.Message {
	m := exit.Message{
		Msg:     fmt.Sprintf("the database lists %s, and discovery has %d", count(len(s.Members), "member"), discovered),
		Details: []string{exit.Detail("difference", MemberDiff(c)+" (- database, + discovery)")},
		Note:    "etcd starts with the members that it has stored. Discovery does not change a running cluster.",
		Hints:   []string{"run etcdinit members, which compares the running cluster with discovery and prints the remedy"},
	}
	if len(s.Members) == discovered {
		m.Msg = "the database and discovery have different members or peer URLs"
	}
	// A restore may leave the old members in the database.
	if len(c.Added) == 0 && etcdversion.Parse(s.ClusterVersion).TakesMembersFromV2Store() {
		m.Hints = slices.Concat(m.Hints, []string{
			"if etcd does not list the extra members, they are left over from a restore, and matter for an upgrade to etcd 3.6",
		})
	}
	return m
}
