package defrag

import (
	"context"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// disarm clears the NOSPACE alarms if every database is below its quota.
func (r *run) disarm(ctx context.Context, s survey) *exit.Error {
	alarms := s.spaceAlarms()
	if len(alarms) == 0 {
		return nil
	}
	var full []string
	for _, m := range s {
		if m.err != nil { // a learner that is down
			continue
		}
		if quota := r.quota(ctx, m); quota > 0 && m.status.DBSize >= quota {
			full = append(full, exit.Detail(m.name(), fmt.Sprintf("%.1f of %.1f MB", float64(m.status.DBSize)/1e6, float64(quota)/1e6)))
		}
	}
	if len(full) > 0 {
		return r.stillFull(s, full)
	}
	r.requested = true
	for _, alarm := range alarms {
		if err := r.conn.Cluster.Disarm(ctx, alarm); err != nil {
			return r.failed(err)
		}
	}
	r.result.Disarmed = true
	return nil
}

// quota returns 0 if a member has no quota, or if it is unknown.
func (r *run) quota(ctx context.Context, m member) (quota int64) {
	var err error
	for _, url := range m.ClientURLs {
		if quota, err = r.conn.Cluster.Quota(ctx, url); err == nil {
			return quota
		}
	}
	r.Log.Warn("cannot read the quota of "+m.name()+", so the alarm may return at the next write", zap.Error(err))
	return 0
}

func (r *run) stillFull(s survey, details []string) *exit.Error {
	e := &exit.Error{
		Status: exit.Unusable, Reason: exit.ReasonQuotaFull,
		Msg: "a database still fills its quota, so the alarm NOSPACE stays", Details: details,
		Hints: []string{"delete keys and run this again with --compact, or raise quota-backend-bytes and restart each member"},
	}
	if !r.Compact {
		e.Hints = slices.Insert(e.Hints, 0, "run this again with --compact, which discards the history of all keys")
	}
	if len(s.voters()) < len(s) {
		e.Hints = append(e.Hints, "etcd cannot defragment a learner; if only a learner is full, remove it and let it join again")
	}
	return e
}
