package join

import (
	"time"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
)

// Cause is why this node cannot join, or cannot join yet. The zero value is no cause. Each Kind
// names the other fields that it sets.
type Cause struct {
	Kind   Kind
	Err    error
	Member etcdclient.Member
	Sender etcdclient.Member
	Status etcdclient.Status // of Member
	Leader etcdclient.Status

	ClusterID, URL string
	Version        string
	Since          time.Time
}

// Kind is the kind of a Cause.
type Kind int

// The kinds of causes.
const (
	None          Kind = iota
	RequestFailed      // a request to the cluster failed with Err
	// OtherCluster means that the client ports belong to another cluster than ClusterID, which
	// answers at the peer URL in URL. If URL is empty, this disk was added to ClusterID.
	OtherCluster
	NotListed // the list lacks this disk's learner, but may be old

	LearnerConnected // the voter Member is connected to the learner with this node's URLs
	LearnerNotDialed // no member has connected to this node for that learner

	HasLearner       // Member is a learner
	VoterUnreachable // the request for the status of Member failed with Err
	VoterAlarm       // Member reports errors in Status
	NoLeader         // none of the other voters is the leader
	NotFollowing     // Status has another leader or term than Leader
	VoterStuck       // Member names a leader, but answers no read
	StillAnswers     // the member whose disk is lost here answers at its client URLs
	VoterNotDialing  // the voter Member has not connected to this node for the lost member
	NoMetrics        // the voter Member does not report its peer traffic
	StillSends       // the voter Member still receives data from the lost member Sender
	GracePeriod      // the replacement has been safe only since Since

	NeedsVersion // Member runs Version, which a newer etcd would crash, and this node's is unknown
	EtcdTooOld   // the data of Member has the format of Version
	LastOfMinor  // all remaining voters run a newer minor than this node, at least the Version of Member
	V2Keys       // Member has keys of the v2 API, and this node runs etcd 3.6
	EtcdTooNew   // Member runs Version, which is more than one minor older than this node's
)

// Exists reports whether there is a cause.
func (c Cause) Exists() bool { return c.Kind != None }
