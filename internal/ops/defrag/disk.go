package defrag

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/fsaccess"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/seed"
)

// partialCopies matches the files that a failed defragmentation leaves next to the database.
const partialCopies = "db.tmp.*"

// Disk is the disk of the member on this host.
type Disk struct {
	ClusterID, MemberID types.ID
	Dir                 string // contains the database
	Free                int64  // bytes
}

// ReadDisk reads whose data a directory contains, and how much room it has. It works while etcd runs.
func ReadDisk(dataDir, walDir string) (Disk, error) {
	if dataDir == "" {
		return Disk{}, errors.New("no data directory is configured")
	}
	id, err := seed.Identify(dataDir, walDir)
	if err != nil {
		return Disk{}, err
	}
	dir := filepath.Join(dataDir, "member", "snap")
	space, known := fsaccess.SpaceOf(dir)
	if !known {
		return Disk{}, errors.New("cannot read the free space of " + dir)
	}
	return Disk{ClusterID: id.ClusterID, MemberID: id.MemberID, Dir: dir, Free: space.Free}, nil
}

// checkDisk refuses to defragment the next member if the local disk has no room for a copy of the
// database. No other disk can be checked, but the disks of a cluster are usually alike.
func (r *run) checkDisk(s survey, next member) *exit.Error {
	if r.LocalDisk == nil {
		return nil
	}
	disk, err := r.LocalDisk()
	if err == nil && disk.ClusterID.String() != r.result.ClusterID {
		err = fmt.Errorf("%s belongs to cluster %s", disk.Dir, disk.ClusterID)
	}
	if err != nil {
		if r.firstTime(unknownDisk) {
			r.Log.Info("the free disk space is not checked", zap.Error(err))
		}
		return nil
	}
	inUse := next.status.DBSizeInUse
	if i := slices.IndexFunc(s, func(m member) bool { return m.ID == disk.MemberID && m.err == nil }); i >= 0 {
		inUse = s[i].status.DBSizeInUse
	}
	needed := inUse + inUse/10 // the copy's pages may be less full
	if disk.Free >= needed {
		r.Log.Debug("the disk has room for a copy of the database", zap.Int64("free", disk.Free), zap.Int64("needed", needed))
		return nil
	}
	refusal := noRoom(disk, needed)
	if r.DryRun && r.Compact {
		exit.Message{
			Msg: "the disk has room for a copy of the database only if the compaction frees enough", Details: refusal.Details,
		}.Warn(r.Log)
		return nil
	}
	return refusal
}

func noRoom(disk Disk, needed int64) *exit.Error {
	e := &exit.Error{
		Status: exit.Unusable, Reason: exit.ReasonDefragNoRoom,
		Msg: "this member's disk has no room for the copy of the database that a defragmentation writes",
		Details: []string{
			exit.Detail("directory", disk.Dir),
			exit.Detail("free", fmt.Sprintf("%.1f MB", megabytes(disk.Free))),
			exit.Detail("needed", fmt.Sprintf("%.1f MB", megabytes(needed))),
		},
		Hints: []string{
			"free space or enlarge the disk, and check the other members' disks too",
			"to defragment anyway, add --no-disk-check; a member whose disk fills up may crash",
		},
	}
	pattern := filepath.Join(disk.Dir, partialCopies)
	if left, _ := filepath.Glob(pattern); len(left) > 0 { // a malformed pattern only loses the hint
		e.Hints = slices.Insert(e.Hints, 0, "delete "+pattern+", which a failed defragmentation has left")
	}
	return e
}

func megabytes(size int64) float64 { return float64(size) / 1e6 }
