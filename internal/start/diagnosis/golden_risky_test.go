package diagnosis

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/join"
	"github.com/etcdinit/etcdinit/seed"
)

// riskySituations have hints that lower a guard or discard data. Read each as if the other members were only down.
func riskySituations(t *testing.T) []situation {
	t.Helper()
	listOfOne, err := etcdconf.Load("", nil, []string{
		"ETCD_NAME=a", "ETCD_DATA_DIR=/data", "ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380",
		"ETCD_INITIAL_ADVERTISE_PEER_URLS=http://a.example.org:2380", "ETCD_INITIAL_CLUSTER=a=http://a.example.org:2380",
	})
	require.NoError(t, err)
	alone := func(name string, rule decision.Rule, status exit.Status) situation {
		return situation{name, func(*Facts) error {
			f := factsOfRule(t, rule)
			f.Etcd = listOfOne
			f.FromInitialCluster = true
			return f.Refusal(decision.Outcome{Rule: rule, Status: status, Peers: f.View.Peers})
		}}
	}
	discovered := func(name string, hosts ...string) situation {
		var peers []discovery.Peer
		for _, host := range hosts {
			peers = append(peers, discovery.Peer{Name: host, Host: host, Port: 2380, PeerURLs: []string{"http://" + host + ":2380"}})
		}
		return situation{name, func(*Facts) error { return discovery.Check(peers, 3) }}
	}
	besideLocalhost := func(name, ownURL string) situation {
		return situation{name, func(f *Facts) error {
			f.Plan.Self.PeerURLs = []string{ownURL}
			single := f.etcd("b")
			single.URL = single.Members[0].PeerURLs[0]
			single.Members[0].PeerURLs = []string{etcdconf.DefaultPeerURL}
			f.Ownership.Answers = []barrier.EtcdAnswer{{ProbeResult: single}}
			return f.Refusal(decision.Outcome{Rule: decision.RuleUnrelatedCluster, Status: exit.Unsafe})
		}}
	}
	return []situation{
		discovered("one of three is discovered", "a"),
		discovered("two of three are discovered", "a", "b"),
		alone("a lost disk with a list of one", decision.RuleVoterDiskLost, exit.Unsafe),
		alone("a removed member with a list of one", decision.RuleRemovedDisk, exit.Foreign),
		besideLocalhost("a single member at localhost", "http://a.example.org:2380"),
		besideLocalhost("a single member at localhost, on this host", "http://localhost:22380"),
		{"a list of one with the size three", func(*Facts) error { return listOfOne.CheckInitialClusterConsistency(3) }},
		{"a size below the snapshot's", func(f *Facts) error { return RestoreSizeDiffers(2, f.Plan.Members, f.Plan.Members) }},
		{"verify on a removed member", func(*Facts) error {
			return CheckStartable(&seed.State{Kind: seed.Valid, DataDir: "/data", MemberID: 0xa, ClusterID: 0xc9, Removed: []types.ID{0xa}})
		}},
		{"a snapshot has stayed set, and another member is down", func(f *Facts) error {
			f.HasNamedSnapshot = true
			return f.after(probes{"b": f.etcd("a", "b", "c")})
		}},
		{"a snapshot has stayed set beside a quorum", func(f *Facts) error {
			f.HasNamedSnapshot = true
			return f.after(probes{"b": f.etcd("a", "b", "c"), "c": f.etcd("a", "b", "c")})
		}},
		{"a recovery beside another cluster", func(f *Facts) error {
			f.Recovery = &Recovery{Of: 0x77, DataDir: "/data"}
			return f.after(probes{"b": f.etcd("a", "b", "c")})
		}},
		{"a join under a CORRUPT alarm", func(*Facts) error {
			f := factsOfRule(t, decision.RuleOthersUnhealthy)
			f.Join.Cause = join.Cause{Kind: join.VoterAlarm, Status: etcdclient.Status{Alarms: []etcdclient.Alarm{{Kind: etcdclient.Corrupt}}}}
			return f.Refusal(decision.Outcome{Rule: decision.RuleOthersUnhealthy, Status: exit.Disagree})
		}},
	}
}
