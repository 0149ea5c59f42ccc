package agent

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/diagnosis"
	"github.com/etcdinit/etcdinit/internal/start/restore"
)

// A cluster that has most of etcd's list, and does not list this node, may have started empty after the
// loss of all disks. A node with a backup location recognises that by the revision.

// comparesRevision reports whether only etcd's list would add this node to the running cluster.
func (a *agent) comparesRevision() bool {
	return a.choosesCluster() && a.ownCluster.Basis == decision.ByMajority && a.mayJoin()
}

// revisionLookupDue reports whether the location must be read before the cluster is polled. In that order, a
// snapshot that the cluster saves meanwhile cannot be ahead of it.
func (a *agent) revisionLookupDue() bool { return a.comparesRevision() && a.restore.LookupDue() }

// lookUpRevision reads the revision of the location's snapshots. The time does not count for --timeout,
// so that an unresponsive location prevents no join.
func (a *agent) lookUpRevision() {
	began := time.Now()
	err := a.restore.LookUp(a.timeLimit.unlimited)
	a.timeLimit.credit += time.Since(began)
	if err != nil && a.restore.Seen().Revision == 0 && !sleep.Canceled(a.timeLimit.unlimited) {
		a.warnOf(diagnosis.RevisionUnknown(a.Restore.Source.Name(), err))
	}
}

// minRevision is the revision that the running cluster must have reached, or 0.
func (a *agent) minRevision() int64 {
	if !a.comparesRevision() {
		return 0
	}
	return a.restore.Seen().Revision
}

// errReadDelaysJoin ends a read of the snapshot that makes no progress. See readDelaysJoin.
var errReadDelaysJoin = fmt.Errorf("no answer for %v: %w", restore.LookupTime, context.DeadlineExceeded)

// readDelaysJoin reports whether a node with the list of a new cluster reads its snapshot beside an etcd
// that it may yet join. An unresponsive location must not prevent that join.
func (a *agent) readDelaysJoin() bool {
	return a.mayJoin() && a.membersAwaitSnapshot() && a.restoreList.configured.DescribesNewCluster() && countEtcds(&a.view) > 0
}
