package defrag

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/progress"
)

const (
	modelCluster types.ID = 0xc1
	modelQuota   int64    = 100e6
)

var errDown = &etcdclient.Error{Reason: etcdclient.Unreachable, What: "ask", Err: errors.New("connection refused")}

// modelMember is a voter of a model.
type modelMember struct {
	etcdclient.Member
	version     string
	size, inUse int64
	history     int64 // the part of inUse that a compaction frees
	staleSize   int64 // the size that its quota check sees, if that is not size
	down        bool
	activity    etcdclient.Activity
	noMetrics   bool
}

// model is a cluster for the states that are hard to bring about in a real one.
type model struct {
	members []*modelMember
	leader  types.ID
	alarms  []etcdclient.Alarm
	changes []string
	logs    *observer.ObservedLogs
	// after is called after each change, and after the lock is granted.
	after    func(event string)
	writeErr error // fails the next test of a write
}

// newModel returns voters named a, b, c and so on, of which a leads. Half of each database is free.
func newModel(voters int) *model {
	c := &model{leader: 1, after: func(string) {}}
	for i := range voters {
		name := string(rune('a' + i))
		c.members = append(c.members, &modelMember{
			ID: types.ID(i + 1), Name: name, ClientURLs: []string{name},
			version: "3.6.16", size: 40e6, inUse: 20e6,
		})
	}
	return c
}

// fullModel is a model whose history has filled the quota.
func fullModel(voters int) *model {
	c := newModel(voters)
	c.alarms = []etcdclient.Alarm{{Kind: etcdclient.NoSpace, Member: 1}}
	for _, m := range c.members {
		m.size = modelQuota
		m.inUse = modelQuota
		m.history = 80e6
	}
	return c
}

func (c *model) options() Options {
	core, logs := observer.New(zap.InfoLevel)
	c.logs = logs
	return Options{
		Endpoints: []string{"a"}, MinFree: 1e6, Timeout: time.Minute, Log: zap.New(core), OnWait: func(progress.Wait) {},
		Connect: func([]string) (Cluster, error) { return c, nil },
	}
}

func (c *model) wantChanges(t *testing.T, want string) {
	t.Helper()
	if got := strings.Join(slices.Compact(slices.Clone(c.changes)), ", "); got != want {
		t.Errorf("the changes are %q, want %q", got, want)
	}
}

func (c *model) wantLogged(t *testing.T, text string, times int) {
	t.Helper()
	if got := c.logs.FilterMessageSnippet(text).Len(); got != times {
		t.Errorf("%q is logged %d times, want %d", text, got, times)
	}
}

func (c *model) change(event string) {
	c.changes = append(c.changes, event)
	c.after(event)
}

func (c *model) List(context.Context) (etcdclient.List, error) {
	list := etcdclient.List{ClusterID: modelCluster}
	for _, m := range c.members {
		list.Members = append(list.Members, m.Member)
	}
	return list, nil
}

func (c *model) StatusOf(_ context.Context, of etcdclient.Member) (etcdclient.Status, error) {
	m := c.members[of.ID-1]
	if m.down {
		return etcdclient.Status{}, errDown
	}
	return etcdclient.Status{
		MemberID: m.ID, Leader: c.leader, Version: m.version, Revision: 7, DBSize: m.size, DBSizeInUse: m.inUse,
		Alarms: slices.Clone(c.alarms),
	}, nil
}

func (*model) StartRead(context.Context, etcdclient.Status) func() error {
	return func() error { return nil }
}

func (c *model) ActivityOf(_ context.Context, of etcdclient.Member) (etcdclient.Activity, error) {
	if m := c.members[of.ID-1]; !m.noMetrics {
		return m.activity, nil
	}
	return etcdclient.Activity{}, errDown
}

func (c *model) GrantLease(context.Context, etcdclient.LeaseID, time.Duration) error {
	if len(c.alarms) > 0 {
		return etcdclient.ErrNoSpace
	}
	c.after("lock")
	return nil
}

func (c *model) Compact(_ context.Context, of etcdclient.Member, _ int64) error {
	m := c.members[of.ID-1]
	if m.down {
		return errDown
	}
	m.inUse -= m.history
	m.history = 0
	c.change("compact")
	return nil
}

func (c *model) MoveLeader(_ context.Context, _ etcdclient.Member, to types.ID) error {
	c.leader = to
	c.change("lead " + c.members[to-1].Name)
	return nil
}

func (c *model) Defragment(_ context.Context, of etcdclient.Member) error {
	m := c.members[of.ID-1]
	m.size = m.inUse
	c.change("defragment " + m.Name)
	return nil
}

func (c *model) Disarm(_ context.Context, alarm etcdclient.Alarm) error {
	c.alarms = slices.DeleteFunc(c.alarms, func(a etcdclient.Alarm) bool { return a == alarm })
	c.change("disarm")
	return nil
}

func (c *model) TestWrite(_ context.Context, of etcdclient.Member, size int64) error {
	if err := c.writeErr; err != nil {
		c.writeErr = nil
		return err
	}
	m := c.members[of.ID-1]
	if max(m.size, m.staleSize)+size >= modelQuota {
		c.alarms = append(c.alarms, etcdclient.Alarm{Kind: etcdclient.NoSpace, Member: m.ID})
	}
	if len(c.alarms) > 0 {
		return etcdclient.ErrNoSpace
	}
	c.change("write " + m.Name)
	return nil
}

func (*model) Quota(context.Context, string) (int64, error)          { return modelQuota, nil }
func (*model) MayChange(context.Context) error                       { return nil }
func (*model) RenewLease(context.Context, etcdclient.LeaseID) error  { return nil }
func (*model) RevokeLease(context.Context, etcdclient.LeaseID) error { return nil }
func (*model) Close() error                                          { return nil }
