// Package recovery starts a new cluster from the newest surviving log, after a cluster has lost its
// quorum for good (rescue --rebirth). The members survey each other's disks, a temporary etcd applies
// the newest log on a copy, and all members bootstrap from the result.
//
// A node's data directory goes through these states. After a run that was killed, the same
// command continues from the state that it finds:
//
//	old data    new seed, next to it     what it means                a plain init there
//	there       nothing, or a disk ID    nothing is committed         keeps the old data
//	there       pending                  committed to a roster        refuses (42)
//	there       released                 all disks have committed     refuses (42)
//	aside       released                 between the renames          refuses (42)
//	aside       in its place             complete                     keeps the new data
//
// The new cluster has its own ID, and is released only when each disk of the roster has committed.
// The old data is moved only after that. So each disk serves the old cluster or the new one, and the
// two can never both have a quorum.
package recovery
