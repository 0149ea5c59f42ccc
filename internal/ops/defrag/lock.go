package defrag

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
)

const (
	// lockID is "etcddfrg" in ASCII. Every release must use the same ID.
	lockID etcdclient.LeaseID = 0x6574636464667267
	// lockTime is how long the lock of a killed run delays the next one.
	lockTime = 30 * time.Second
	// renewAfter allows for several renewals that go to the member that is being defragmented.
	renewAfter = 2 * time.Second
)

// lock is a lease with a fixed ID, which etcd grants only once. A lease has no owner, so a run
// touches it only while its own grant cannot have expired. No key is written, so the revision stays
// the same and no watcher sees an event. The lock does not cover etcdctl defrag, or a restart that
// begins during a step.
//
// etcd does not grant leases while the alarm NOSPACE is active, so a run then does not take the lock. It
// still waits for a lock that was taken before the alarm. Two runs that check the voters at the same
// instant can then defragment two members simultaneously, leaving only one of three members available.
// No data is at risk, and the alarm has already stopped all writes.
type lock struct {
	// until is when the lease expires at the earliest. It is zero if this run does not hold the lock.
	until time.Time
}

// held leaves time for one request to arrive.
func (l *lock) held() bool { return time.Until(l.until) > etcdclient.DialTime }

// take takes the lock, or renews it.
func (l *lock) take(ctx context.Context, cluster Cluster) error {
	if l.held() {
		return l.renew(ctx, cluster)
	}
	sent := time.Now()
	err := cluster.GrantLease(ctx, lockID, lockTime)
	if err == nil {
		l.until = sent.Add(lockTime)
	}
	return err
}

func (l *lock) renew(ctx context.Context, cluster Cluster) error {
	sent := time.Now()
	err := cluster.RenewLease(ctx, lockID)
	if err == nil {
		l.until = sent.Add(lockTime)
	} else if errors.Is(err, etcdclient.ErrLeaseNotFound) {
		l.until = time.Time{}
	}
	return err
}

// keepDuring renews the lock, if it is held, until work returns.
func (l *lock) keepDuring(ctx context.Context, cluster Cluster, work func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for sleep.For(ctx, renewAfter) == nil && l.held() {
			_ = l.renew(ctx, cluster) // the next step takes the lock again if it is lost
		}
	})
	defer renewing.Wait()
	defer cancel()
	return work()
}

// release also works after a signal has ended ctx.
func (l *lock) release(ctx context.Context, cluster Cluster) {
	if l.held() && cluster != nil {
		_ = cluster.RevokeLease(context.WithoutCancel(ctx), lockID) // otherwise it expires
	}
	l.until = time.Time{}
}
