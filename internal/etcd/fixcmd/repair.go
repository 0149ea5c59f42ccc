package fixcmd

import (
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
)

// Repair returns the hints and the command that replace the one voter whose data differs. effect completes the clause
// "remove it, which".
func (c Commands) Repair(voters []etcdclient.Health, differing etcdclient.Member, effect string) (hints, commands []string) {
	var majority, endpoints []string
	for _, v := range voters {
		if v.Member.ID != differing.ID {
			majority = append(majority, etcdclient.NameOrID(v.Member))
			endpoints = append(endpoints, v.Status.Endpoint)
		}
	}
	check := "check your keys on " + strings.Join(majority, ", ") + ": a member that was copied from a wrong one has the same hash"
	const keep = "add .keep to the name of this cluster's oldest snapshot, which a save would prune after the repair"
	if c.Pod { // A pod's command for a removal is etcdctl's, which neither compares the data nor clears an alarm.
		return []string{
			keep, check, "if they are right, run kubectl etcdinit replace for the pod of " + etcdclient.NameOrID(differing) +
				", or etcdinit members remove " + differing.ID.String(),
		}, nil
	}
	slices.Sort(endpoints)
	return []string{keep, check, "if they are right, remove " + etcdclient.NameOrID(differing) + ", which " + effect + ":"},
		[]string{c.Remove(slices.Compact(endpoints), differing.ID.String())}
}
