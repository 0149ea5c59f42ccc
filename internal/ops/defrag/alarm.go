package defrag

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/phrase"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

const (
	// largestWrite is just below etcd's default limit for a request.
	largestWrite = 1_500_000
	// nearlyFullPercent is the share of its quota from which a database gets a warning.
	nearlyFullPercent = 80
)

// quotas has the quota of each running member, in bytes. A quota that cannot be read is missing, and
// 0 is no limit.
type quotas map[types.ID]int64

// disarm clears the NOSPACE alarms if every database is below its quota, and checks that writes work.
func (r *run) disarm(ctx context.Context, s survey) *exit.Error {
	alarms := s.spaceAlarms()
	// If an earlier round has cleared the alarms, its test of the writes has not finished.
	if len(alarms) == 0 && !r.result.Disarmed {
		return nil
	}
	q := r.readQuotas(ctx, s)
	if full := q.usageAtLeast(s, 100); len(full) > 0 {
		return r.stillFull(s, full)
	}
	r.changeSent = true
	for _, alarm := range alarms {
		if err := r.conn.Cluster.Disarm(ctx, alarm); err != nil {
			return r.requestError(err)
		}
	}
	r.result.Disarmed = true
	if refusal := r.testWrites(ctx, s, q); refusal != nil {
		return refusal
	}
	if nearlyFull := q.usageAtLeast(s, nearlyFullPercent); len(nearlyFull) > 0 {
		exit.Message{
			Msg: "a database is still close to its quota, so the alarm NOSPACE may return soon", Details: nearlyFull, Hints: r.spaceHints(),
		}.Warn(r.Log)
	}
	return nil
}

// testWrites sends a write through each voter. From etcd 3.6 on, a member that has installed the leader's
// snapshot checks its quota against the size of its previous database, until it restarts.
func (r *run) testWrites(ctx context.Context, s survey, q quotas) *exit.Error {
	size := q.testSize(s)
	var refusing survey
	for _, m := range s.includedVoters() {
		err := r.conn.Cluster.TestWrite(ctx, m.Member, size)
		if errors.Is(err, etcdclient.ErrNoSpace) {
			r.result.Disarmed = false // The write has raised the alarm again.
			refusing = append(refusing, m)
		} else if err != nil {
			return r.requestError(err)
		}
	}
	if len(refusing) == 0 {
		return nil
	}
	return r.alarmReturned(ctx, refusing, q, size)
}

// alarmReturned finds out why a write of the given size has raised the alarm again. Every member refuses
// writes from then on, so only the alarm tells which member raised it.
func (r *run) alarmReturned(ctx context.Context, refusing survey, q quotas, size int64) *exit.Error {
	var stale survey // the members that raised it although the write fits (see testWrites)
	var details []string
	for _, m := range refusing {
		now, err := r.conn.Cluster.StatusOf(ctx, m.Member)
		if err != nil || !slices.Contains(now.Alarms, m.spaceAlarm()) { // It is not known to have raised it.
			continue
		}
		details = append(details, usage(m.name(), now.DBSize, q[m.ID]))
		if now.DBSize+size < q[m.ID] {
			stale = append(stale, m)
		}
	}
	if len(stale) == 0 {
		return &exit.Error{
			Status: exit.Unusable, Reason: exit.ReasonQuotaFull, Msg: "the alarm NOSPACE returned at the first write", Details: details,
			Hints: append(r.spaceHints(), "if a database is well below its quota, restart that member and run this again"),
		}
	}
	// Clearing their alarms lets the cluster accept writes again, until one goes through a stale member.
	for _, m := range stale {
		if err := r.conn.Cluster.Disarm(ctx, m.spaceAlarm()); err != nil {
			details = append(details, exit.Detail("error", err.Error()))
		}
	}
	names := phrase.List(stale, ", ", member.name)
	return &exit.Error{
		Status: exit.Unusable, Reason: exit.ReasonQuotaNeedsRestart, Details: details,
		Msg:   "a write through " + names + " raises the alarm NOSPACE again, until a restart",
		Note:  "After receiving a snapshot from the leader, etcd checks its quota against the size of its previous database.",
		Hints: []string{"restart " + names + " (one member at a time); if the alarm has returned by then, run this again"},
	}
}

func (m member) spaceAlarm() etcdclient.Alarm {
	return etcdclient.Alarm{Kind: etcdclient.NoSpace, Member: m.ID}
}

func (r *run) readQuotas(ctx context.Context, s survey) quotas {
	q := make(quotas)
	for _, m := range s {
		if m.err != nil { // a learner that is down, or a voter that is left out
			continue
		}
		if quota, err := r.conn.Cluster.Quota(ctx, m.status.Endpoint); err != nil {
			r.Log.Warn("cannot read the quota of "+m.name()+", so the alarm may return at the next write", zap.Error(err))
		} else {
			q[m.ID] = quota
		}
	}
	return q
}

// usageAtLeast describes the databases that use at least this share of their quota.
func (q quotas) usageAtLeast(s survey, percent int64) []string {
	var details []string
	for _, m := range s {
		if quota := q[m.ID]; quota > 0 && float64(m.status.DBSize)*100 >= float64(quota)*float64(percent) {
			details = append(details, usage(m.name(), m.status.DBSize, quota))
		}
	}
	return details
}

// testSize is the size of a large write that certainly fits into every database. Each member checks
// a write against its own quota, and would raise the alarm if it did not fit.
func (q quotas) testSize(s survey) int64 {
	size := int64(largestWrite)
	for _, m := range s {
		quota, known := q[m.ID]
		if m.err == nil && !known {
			return 0 // Without this member's quota, no size is certain to fit.
		}
		if quota > 0 {
			size = min(size, (quota-m.status.DBSize)/2) // The other half is a margin.
		}
	}
	return size
}

func usage(name string, size, quota int64) string {
	if quota == 0 {
		return exit.Detail(name, fmt.Sprintf("%.1f MB", megabytes(size)))
	}
	return exit.Detail(name, fmt.Sprintf("%.1f of %.1f MB", megabytes(size), megabytes(quota)))
}

func (r *run) stillFull(s survey, details []string) *exit.Error {
	e := &exit.Error{
		Status: exit.Unusable, Reason: exit.ReasonQuotaFull,
		Msg: "a database still fills its quota, so the alarm NOSPACE stays", Details: details, Hints: r.spaceHints(),
	}
	if slices.ContainsFunc(s, func(m member) bool { return m.leftOut && m.err == nil }) {
		e.Hints = append(e.Hints, "if only an unhealthy voter is full, repair or stop it and run this again")
	}
	if slices.ContainsFunc(s, func(m member) bool { return m.IsLearner }) {
		e.Hints = append(e.Hints, "etcd cannot defragment a learner; if only a learner is full, remove it and let it join again")
	}
	return e
}

// spaceHints are the ways to get more room below the quota.
func (r *run) spaceHints() []string {
	hints := []string{"delete keys and run this again with --compact, or raise quota-backend-bytes and restart each member"}
	if !r.Compact {
		hints = slices.Insert(hints, 0, "run this again with --compact, which discards the history of all keys")
	}
	return hints
}
