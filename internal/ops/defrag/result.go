package defrag

import (
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"
)

// Outcome is what happened to one member.
type Outcome string

// The outcomes.
const (
	Defragmented    Outcome = "defragmented"
	Skipped         Outcome = "skipped" // it is a learner, or has too little free space
	WouldDefragment Outcome = "would be defragmented"
	NotDefragmented Outcome = "not defragmented" // it was left out, or the run failed; the last request may still take effect
)

// Member is the result for one member. Its sizes are those of the database file, in bytes.
type Member struct {
	Name       string  `json:"name"`
	ID         string  `json:"id"`
	Learner    bool    `json:"learner,omitempty"`
	Outcome    Outcome `json:"outcome"`
	SizeBefore int64   `json:"sizeBefore"`
	SizeAfter  int64   `json:"sizeAfter"` // an estimate in a dry run
	Seconds    float64 `json:"seconds"`   // how long it was defragmenting
}

// Result is what a run did, or would do.
type Result struct {
	ClusterID string   `json:"clusterID"`
	DryRun    bool     `json:"dryRun"`
	Members   []Member `json:"members"`
	Compacted int64    `json:"compacted,omitempty"` // the revision before which the history was discarded
	NewLeader string   `json:"newLeader,omitempty"` // the voter that got the leadership
	Disarmed  bool     `json:"disarmed"`            // a NOSPACE alarm was cleared
}

// member returns nil for a member that was never seen.
func (r *Result) member(id types.ID) *Member {
	if i := slices.IndexFunc(r.Members, func(m Member) bool { return m.ID == id.String() }); i >= 0 {
		return &r.Members[i]
	}
	return nil
}
