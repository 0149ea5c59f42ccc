package dbcopy

import (
	"context"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
)

// checkNoV2 returns a NoDonorError unless the database is known to be all of a member's data. The
// keys of the v2 API are only in the log and in raft snapshots, which only the leader sends. etcd
// 3.6 and later have no v2 keys.
//
//	enable-v2 here | the voters before 3.6             | the data comes from
//	---------------|-----------------------------------|--------------------
//	set            | any                               | the leader
//	not set        | one serves v2, or cannot be asked | the leader
//	not set        | none serves v2                    | a donor
func (o *Options) checkNoV2(ctx context.Context, cluster etcdclient.Cluster, voters []Donor) error {
	const why = ", and a database contains no v2 keys"
	if o.EnableV2 {
		return NoDonorError("enable-v2 is set" + why)
	}
	for _, v := range voters {
		if !etcdversion.Parse(v.Status.Version).HasV2API() {
			continue
		}
		switch serves, err := cluster.ServesV2(ctx, v.Endpoint); {
		case err != nil:
			return NoDonorError("cannot " + err.Error())
		case serves:
			return NoDonorError(v.Endpoint + " serves the v2 API" + why)
		}
	}
	return nil
}
