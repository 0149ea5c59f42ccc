// Package saver is one run of snapshot save. It chooses a member, streams its database into a
// backup.Store, and deletes the snapshots that the policy no longer keeps.
package saver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/backup"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/sleep"
)

// maxStreams is how often a stream is started before a run gives up.
const maxStreams = 3

// Options are the settings of a run.
type Options struct {
	Store       backup.Store
	Policy      backup.Policy
	Compression backup.Compression
	// Locate says where the cluster is. It is called before each attempt, and its error ends the run.
	Locate func(ctx context.Context) (Cluster, error)
	// Timeout limits each listing, and each search for a member to read from. It does not limit a
	// stream that makes progress. 0 is no limit.
	Timeout time.Duration
	Log     *zap.Logger
	OnWait  func(progress.Wait)
}

// Cluster is where and how the cluster is asked.
type Cluster struct {
	Endpoints []string
	Connect   func(endpoints []string) (etcdclient.Cluster, error)
}

// Result describes the snapshot that a run saved, or the one that made it unnecessary.
type Result struct {
	backup.Snapshot
	Skipped bool
	// Took is how long saving took. For a skipped run it is estimated from the file's modification time.
	Took             time.Duration
	Member, Endpoint string   // the source; "" for a skipped run
	Deleted          []string // names
}

// run is the state of Save.
type run struct {
	Options
	failed map[types.ID]bool // the members whose stream broke
}

// Save saves a snapshot unless the policy skips it, and then prunes. If only pruning fails, it
// returns both the result and an error.
func Save(ctx context.Context, o Options) (*Result, error) {
	r := &run{Options: o, failed: make(map[types.ID]bool)}
	// A wrong location fails before the cluster is asked. Credentials that may only write are
	// enough if there is no policy.
	_, err := r.list(ctx)
	if err != nil && (!backup.IsDenied(err) || o.Policy != backup.Policy{}) {
		return nil, err
	}
	mayList := err == nil
	if mayList {
		r.removeUnfinished(ctx)
	}
	result, err := r.save(ctx)
	if err != nil || !mayList {
		return result, err
	}
	list, err := r.list(ctx)
	if err == nil {
		r.warn(list)
		err = r.prune(ctx, list, result)
	}
	switch {
	case err == nil, sleep.Canceled(ctx):
		return result, err
	case result.Skipped || !o.Policy.Prunes():
		r.Log.Warn("cannot check the other snapshots", zap.Error(err))
		return result, nil
	}
	return result, &exit.Error{
		Status: exit.Of(err), Reason: "backup-not-pruned", Msg: "the snapshot was saved, but old ones were not deleted", Err: err,
		Details: []string{exit.Detail("saved", o.Store.Location().Join(result.File.Name))},
	}
}

func (r *run) list(ctx context.Context) ([]backup.Snapshot, error) {
	ctx, cancel := sleep.WithTimeout(ctx, r.Timeout)
	defer cancel()
	files, err := r.Store.List(ctx)
	return backup.Snapshots(files), err
}

// removeUnfinished comes before the stream, which may need the space. It never fails a run: many
// S3 policies do not allow listing uploads.
func (r *run) removeUnfinished(ctx context.Context) {
	ctx, cancel := sleep.WithTimeout(ctx, r.Timeout)
	defer cancel()
	removed, err := r.Store.RemoveUnfinished(ctx)
	if removed > 0 {
		r.Log.Info("removed the unfinished snapshots of killed runs", zap.Int("count", removed))
	}
	if err != nil {
		r.Log.Debug("cannot remove the unfinished snapshots of killed runs", zap.Error(err))
	}
}

// save starts again, with another member if there is one, when a member's stream breaks.
func (r *run) save(ctx context.Context) (*Result, error) {
	for attempt := 1; ; attempt++ {
		from, err := r.findSource(ctx)
		if err != nil {
			return nil, err
		}
		result, err := r.saveFrom(ctx, from)
		from.close()
		broken, isBroken := errors.AsType[*streamError](err)
		switch {
		case err != nil && ctx.Err() != nil:
			return nil, fmt.Errorf("%w while saving the snapshot", context.Cause(ctx))
		case !isBroken:
			return result, err
		case etcdclient.ReasonOf(broken.err) == etcdclient.Denied:
			return nil, etcdclient.AccessDenied([]string{from.endpoint}, broken.err)
		case attempt == maxStreams:
			return nil, &exit.Error{
				Status: exit.Disagree, Reason: "backup-stream", Msg: fmt.Sprintf("no member sent a complete snapshot in %d attempts", attempt),
				Details: []string{exit.Detail("last member", from.member.Name+" at "+from.endpoint)}, Err: broken.err, Note: nothingSaved,
			}
		}
		r.failed[from.member.ID] = true
		r.Log.Warn("the snapshot stream failed; starting again", zap.String("member", from.member.Name), zap.Error(broken.err))
	}
}

const nothingSaved = "No snapshot was saved, and none was deleted."

func (r *run) saveFrom(ctx context.Context, from *source) (*Result, error) {
	if r.Policy.MinAge > 0 {
		list, err := r.list(ctx) // another host may have saved while this one waited for the cluster
		if err != nil {
			return nil, err
		}
		if recent, ok := r.Policy.Recent(list, from.clusterID, time.Now()); ok {
			return &Result{Snapshot: recent, Skipped: true, Took: max(recent.File.Modified.Sub(recent.Time), 0)}, nil
		}
	}
	began := time.Now()
	name := backup.Name{
		Time: began.UTC().Truncate(time.Millisecond), ClusterID: from.clusterID, Revision: from.status.Revision, Compression: r.Compression,
	}
	stored := &countingWriter{}
	err := r.Store.Put(ctx, name.String(), from.status.DBSize, func(w io.Writer) error {
		stored.w = w
		return r.stream(ctx, from, stored)
	})
	r.OnWait(progress.Wait{})
	if err != nil {
		return nil, err
	}
	return &Result{
		Snapshot: backup.Snapshot{Name: name, File: backup.Entry{Name: name.String(), Size: stored.n}},
		Took:     time.Since(began), Member: from.member.Name, Endpoint: from.endpoint,
	}, nil
}

// prune deletes the oldest first, so that a killed run leaves no gap.
func (r *run) prune(ctx context.Context, list []backup.Snapshot, result *Result) error {
	if result.Skipped {
		return nil
	}
	var first error
	for _, s := range r.Policy.Expired(list, result.Name) {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		switch err := r.Store.Remove(ctx, s.File.Name); {
		case err == nil:
			result.Deleted = append(result.Deleted, s.File.Name)
		case backup.IsTemporary(err):
			return err
		case first == nil: // one locked file must not keep all later ones
			first = err
		}
	}
	return first
}

// warn reports the states in which a restore from this location would not take the latest data.
func (r *run) warn(list []backup.Snapshot) {
	at := r.Store.Location()
	if n := len(list); n > 0 && time.Until(list[n-1].Time) > time.Hour {
		exit.Message{
			Msg: "the newest snapshot is dated in the future", Details: []string{exit.Detail("snapshot", at.Join(list[n-1].File.Name))},
			Hints: []string{"check the clocks of this host and of the one that saved it, and move the snapshot away if its date is wrong"},
		}.Warn(r.Log)
		return // every later snapshot would seem to outrank it
	}
	if newest, older, found := backup.Outranked(list); found {
		m := exit.Message{
			Msg:     "an older snapshot has a higher revision than the newest",
			Details: []string{exit.Detail("newest", at.Join(newest.File.Name)), exit.Detail("older", at.Join(older.File.Name))},
			Note:    "A restore from this location will refuse to choose between them.",
			Hints:   []string{"if this cluster started empty by accident, restore the older snapshot"},
		}
		if older.ClusterID != newest.ClusterID {
			m.Msg = "an older snapshot of another cluster has a higher revision than the newest"
		}
		m.Hints = append(m.Hints, "otherwise move the older snapshots away, and give each cluster its own location")
		m.Warn(r.Log)
	}
}
