package decision

// Disk is the state of a data directory, for a decision.
type Disk int

// What a data directory has.
const (
	DiskEmpty            Disk = iota // no data of etcd, and no disk ID
	DiskPrepared                     // a disk ID and nothing more
	DiskPending                      // a seed that is committed to a roster and not released; no etcd has run on it
	DiskPendingNoRoster              // a pending seed of format 1, which has no roster
	DiskJoining                      // the pending seed of a member that a running cluster has added; no etcd has run on it
	DiskReleased                     // a seed that this run has released
	DiskUsedWhilePending             // a pending seed, but an etcd has run on it
	DiskMemberData                   // complete data that names its member
	DiskUnnamed                      // complete data without an entry for its own member
	DiskRemoved                      // the data of a member that was removed
	DiskPackageCluster               // the one-member cluster of a distribution's package, although more members are expected
	DiskOtherToken                   // a pending seed for another initial-cluster-token
	DiskRecovering                   // a committed recovery next to the data that it will replace
	DiskDamaged                      // half-written, mixed or corrupt data
)

func (d Disk) String() string {
	return [...]string{
		"empty", "empty, with a disk ID", "seeded and not released", "seeded by an earlier version and not released",
		"seeded to join a running cluster", "released",
		"not released, but an etcd has run on it", "a member's data", "a member's data without its name", "data of a removed member",
		"a cluster that a package started", "seeded for another token and not released", "an unfinished rebirth of the cluster", "damaged",
	}[d]
}

// Empty reports whether the directory holds no member. It may have a disk ID.
func (d Disk) Empty() bool { return d == DiskEmpty || d == DiskPrepared }
