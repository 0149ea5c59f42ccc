package join

import (
	"context"
	"errors"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
)

// reachedMinRevision reports whether the cluster has reached Node.MinRevision, the revision of this node's backup.
// A cluster below it has probably started empty after the loss of all disks, and must not be joined.
// One member that has reached it is enough, because others may lag behind. Without any answer, the node waits.
func (t *Tracker) reachedMinRevision(ctx context.Context) bool {
	if t.node.MinRevision == 0 {
		return true
	}
	var highest etcdclient.Status
	for _, s := range t.voterStatuses(ctx) {
		if s.Revision >= t.node.MinRevision {
			return true
		}
		if s.Revision > highest.Revision {
			highest = s
		}
	}
	var err error
	if highest.Revision == 0 {
		highest, err = t.askAnyStatus(ctx)
	}
	switch {
	case err != nil:
		t.Running.Retryable = true
		t.Cause = Cause{Kind: RequestFailed, Err: err}
	case highest.Revision < t.node.MinRevision:
		t.Running.BehindSnapshot = true
		t.Revision = highest.Revision
	default:
		return true
	}
	return false
}

// askAnyStatus returns the status of whichever member of the cluster answers first at an endpoint. Behind
// one proxy, no request may reach the member that it is meant for.
func (t *Tracker) askAnyStatus(ctx context.Context) (etcdclient.Status, error) {
	var failure error = &etcdclient.Error{Reason: etcdclient.Unreachable, What: "ask the cluster for its revision", Err: errNoStatus}
	for _, endpoint := range etcdclient.TLSFirst(t.Endpoints) {
		began := t.node.Clock()
		s, err := t.conn.Cluster.Status(ctx, endpoint)
		switch {
		case err != nil:
			failure = err
			t.noteWait(began, 1)
		case s.ClusterID == t.List.ClusterID:
			return s, nil
		}
	}
	return etcdclient.Status{}, failure
}

var errNoStatus = errors.New("no member reports its status")
