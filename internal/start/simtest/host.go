package simtest

import (
	"slices"
	"strconv"

	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// Proc is what runs on a simulated host.
type Proc int8

// The states of a host.
const (
	Down Proc = iota
	AgentUp
	EtcdUp
	Refused // the agent exited with a refusal; a supervisor's restart is a boot
	Frozen  // the agent sleeps between its last check and its step
)

func (p Proc) String() string { return [...]string{"down", "agent", "etcd", "refused", "frozen"}[p] }

// CalmRounds is how many rounds a world gets to finish once there are no more faults.
const CalmRounds = 8

// MemberName is the name of the member with this number.
func MemberName(m int8) string { return "m" + strconv.Itoa(int(m)) }

// Bit is a boolean as a byte of a world's hash.
func Bit(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// Without is the decision table without some of its rows.
func Without(rules ...decision.Rule) decision.Table {
	return slices.DeleteFunc(decision.NewTable(), func(r decision.Row) bool { return slices.Contains(rules, r.Rule) })
}
