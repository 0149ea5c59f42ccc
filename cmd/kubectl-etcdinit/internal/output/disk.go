package output

import (
	"slices"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
)

// DiskKind is what a member's volume contains. The last three are the values that etcdinit inspect prints.
type DiskKind string

// The kinds of disks.
const (
	// diskUnread says nothing about the volume. Its node may only be cordoned, or its image slow to pull.
	diskUnread  DiskKind = ""
	DiskInUse   DiskKind = "in use" // etcd is running on it
	DiskEmpty   DiskKind = "empty"
	DiskValid   DiskKind = "valid"
	DiskDamaged DiskKind = "broken"
)

// Disk is a member's volume. The first group of fields is the output of etcdinit inspect.
type Disk struct {
	Kind      DiskKind
	Reason    string // why the disk is damaged or unread
	ClusterID string
	MemberID  string
	DataDir   string
	WALDir    string
	Pending   bool   // etcd cannot start from it before all members have written theirs
	Rebirth   string // the directory with the new data of a restore or recovery to which the member has committed
	Record    struct{ Restored *Origin }

	Pod    string  `json:"-"`
	Commit *Origin `json:"-"` // of the data in Rebirth; nil if it is unknown
	// CrashesEtcd is set if etcd keeps crashing in the pod, although the data has passed etcdinit's checks.
	CrashesEtcd bool `json:"-"`
	// HadFailedRequest is set if the volume is unread only because a request to Kubernetes has failed.
	HadFailedRequest bool `json:"-"`
}

// Origin is where the data of a restored or recovered cluster came from.
type Origin struct {
	Source   string // the snapshot
	Revision int64  // before the bump
	// Rebirth.Of is the old cluster's log. It is zero after a restore to empty volumes.
	Rebirth struct{ Of LogPosition }
}

// LogPosition is the last entry of a member's raft log.
type LogPosition struct {
	ClusterID   string
	Term, Index uint64 // 0 after a restore in place
}

// MemberData is a part of the output of etcdinit init.
type MemberData struct {
	ClusterID string
	Restored  *Origin // what the member's data was first created from; nil if it was not restored
}

// IsRecovery reports whether the data comes from a recovery, and not from a snapshot. o may be nil.
func (o *Origin) IsRecovery() bool { return o != nil && o.Rebirth.Of.Index > 0 }

// IsUnread reports whether nothing is known about the volume.
func (d Disk) IsUnread() bool { return d.Kind == diskUnread }

// HasCommitted reports whether the member has committed to a restore or a recovery that did not finish.
func (d Disk) HasCommitted() bool { return d.Rebirth != "" }

// IsEmpty reports whether the volume is known to have no data, old or new.
func (d Disk) IsEmpty() bool { return d.Kind == DiskEmpty && !d.HasCommitted() }

// HasData reports whether the volume is known to have data, which may be damaged.
func (d Disk) HasData() bool { return !d.IsUnread() && !d.IsEmpty() }

// IsIntact reports whether etcdinit lets etcd start from the volume.
func (d Disk) IsIntact() bool {
	return d.Kind == DiskInUse || d.Kind == DiskValid && !d.Pending && !d.HasCommitted()
}

// IsUsable reports whether etcd can run on the volume, as far as is known.
func (d Disk) IsUsable() bool { return d.IsIntact() && !d.CrashesEtcd }

// IsRecoveredFrom reports whether the data comes from a recovery of that cluster.
func (d Disk) IsRecoveredFrom(oldCluster string) bool {
	from := d.Record.Restored
	return from.IsRecovery() && from.Rebirth.Of.ClusterID == oldCluster
}

// String returns a sentence, without its period.
func (d Disk) String() string {
	switch {
	case d.IsUnread():
		return "The volume of " + d.Pod + " could not be read, and may be intact: " + d.Reason
	case d.HasCommitted():
		return d.Pod + " has committed to a restore or recovery that did not finish"
	case d.IsEmpty():
		return "The volume of " + d.Pod + " is empty"
	case d.Kind == DiskDamaged:
		return "The data of " + d.Pod + " is damaged: " + d.Reason
	case d.Pending:
		return d.Pod + " has data of a cluster that has not started"
	case d.CrashesEtcd:
		return "The data of " + d.Pod + " passes etcdinit's checks, but etcd keeps crashing"
	}
	return "The data of " + d.Pod + " is intact"
}

// AllEmpty reports whether all volumes are known to be empty.
func AllEmpty(disks []Disk) bool { return len(lists.Filter(disks, Disk.IsEmpty)) == len(disks) }

// FindDisk returns the first disk that matches.
func FindDisk(disks []Disk, matches func(Disk) bool) (Disk, bool) {
	if i := slices.IndexFunc(disks, matches); i >= 0 {
		return disks[i], true
	}
	return Disk{}, false
}
