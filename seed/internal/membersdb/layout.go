package membersdb

import "go.etcd.io/etcd/client/pkg/v3/types"

// The names of etcd's buckets and of the keys in them, which are the same since 3.4 if they
// exist. They are in etcd's server/v3/storage/schema, which is not imported: it would add the
// whole storage to the program, and make each start slower. A test compares the names with
// that package.
const (
	bucketKey            = "key"
	bucketMeta           = "meta"
	bucketLease          = "lease"
	bucketUsers          = "authUsers"
	bucketRoles          = "authRoles"
	bucketAlarm          = "alarm"
	bucketCluster        = "cluster"
	bucketMembers        = "members"
	bucketMembersRemoved = "members_removed"

	keyConsistentIndex  = "consistent_index"
	keyTerm             = "term"           // since 3.5
	keyConfState        = "confState"      // since 3.5
	keyStorageVersion   = "storageVersion" // since 3.6
	keyClusterVersion   = "clusterVersion"
	keyDowngrade        = "downgrade" // since 3.5
	keyScheduledCompact = "scheduledCompactRev"
	keyFinishedCompact  = "finishedCompactRev"
)

// allBuckets are those that every etcd makes at its first start, in its order.
func allBuckets() []string {
	return []string{
		bucketKey, bucketMeta, bucketLease, bucketAlarm, bucketCluster, bucketMembers, bucketMembersRemoved, "auth", bucketUsers, bucketRoles,
	}
}

// memberKey is a member's key in the buckets of members: its ID as etcd prints it.
func memberKey(id types.ID) []byte { return []byte(id.String()) }
