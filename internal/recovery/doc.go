// Package recovery starts a new cluster from the newest surviving log, after a cluster has lost its
// quorum for good (rescue --rebirth). The members survey each other's disks, a temporary etcd applies
// the newest log on a copy, and all members bootstrap from the result.
//
// A node's data directory goes through these states. After a run that was killed, the same
// command continues from the state that it finds:
//
//	old data    new birth, beside them    what it means                    a plain init there
//	there       nothing, or a disk ID     nothing is bound                 keeps the old data
//	there       pending                   bound to a roster of disks       refuses (42)
//	there       released                  every disk of it is bound        refuses (42)
//	aside       released                  between the renames              refuses (42)
//	aside       in their place            complete                         keeps the new data
//
// The new birth has its own cluster ID, and is released only when each disk of the roster is
// bound. Old data are moved only after that. So each disk serves the old cluster or the new
// one, and the two can never both have a quorum.
package recovery
