//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

// TestBootDifferential boots three empty hosts from generated names, URLs and lists, with stock etcd and
// then with etcdinit. If stock etcd forms one cluster, so does etcdinit. Otherwise etcdinit refuses, waits or
// forms one correct cluster, unless several nodes list only themselves.
//
// ETCDINIT_BOOT_CASES is the number of cases, and ETCDINIT_BOOT_SEED the seed of the first.
func TestBootDifferential(t *testing.T) {
	forEveryChange(t)
	t.Parallel()
	first := numberFromEnv(t, "ETCDINIT_BOOT_SEED", 0)
	cases := numberFromEnv(t, "ETCDINIT_BOOT_CASES", uint64(listMistakes))
	for seed := first; seed < first+cases; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			compareBoots(t, seed)
		})
	}
}

// bootPatience is how long a boot is watched in which some nodes may rightly wait. It outlasts the time
// for which a list of one listens.
const bootPatience = 10 * time.Second

func compareBoots(t *testing.T, seed uint64) {
	c := newCluster(t, shape{size: 3, family: "4"})
	r := rand.New(rand.NewPCG(seed, 0))
	nodes := generateBoot(c, r, listMistake(seed%uint64(listMistakes)))
	etcd := c.Tool("etcd-" + pick(r, lab.Versions()...))
	script := pick(r, `exec "$0" exec -- `+etcd+` "$@"`, `"$0" init --config-out run.yaml "$@" && exec `+etcd+` --config-file run.yaml`)
	t.Log(script)
	for _, n := range nodes {
		t.Log(n.host.Name, n.flags())
	}

	stock := bootAll(t, nodes, bootPatience, etcd)
	t.Log("stock etcd:", stock)
	patience := bootPatience
	if len(stock) == 1 && len(stock[0].serving) == len(stock[0].members) {
		patience = time.Minute
	}
	ours := bootAll(t, nodes, patience, "sh", "-c", script, etcdinit)
	t.Log("etcdinit:", ours)

	// A partial cluster does not count, because the barrier waits for the members that stock etcd refuses.
	for _, want := range stock {
		if len(want.serving) == len(want.members) {
			assert.Contains(t, ours, want)
		}
	}
	shared := 0
	for _, got := range ours {
		if len(got.members) == 1 && nodes[got.serving[0]].ownsAll(got.members[0]) {
			continue
		}
		shared++
		assert.Greater(t, len(got.members), 1, "a node has started alone with another machine's URL")
		for _, urls := range got.members {
			assert.True(t, slices.ContainsFunc(nodes, func(n bootNode) bool { return n.ownsAll(urls) }), "one member has %s", urls)
		}
	}
	assert.LessOrEqual(t, shared, 1)
}

// ownsAll reports whether each of the URLs leads to this node, or is one that it advertises.
func (n bootNode) ownsAll(urls string) bool {
	return !slices.ContainsFunc(strings.Split(urls, ","), func(url string) bool {
		return !hosturl.Share(slices.Concat(n.ownURLs(), localURLs(), n.advertised), []string{url})
	})
}

// bootedCluster is a cluster with a quorum.
type bootedCluster struct {
	members []string // the peer URLs of each member
	serving []int    // the indexes of the nodes that serve it
}

// bootAll starts a command on each empty node, and returns the clusters once each node serves or has
// exited, or when the time is up.
func bootAll(t *testing.T, nodes []bootNode, limit time.Duration, command ...string) (clusters []bootedCluster) {
	t.Helper()
	var procs []*lab.Proc
	for _, n := range nodes {
		n.host.Wipe("data")
		procs = append(procs, n.host.Start("env", slices.Concat(command, n.flags())...))
	}
	serves := func(p *lab.Proc) bool {
		return p.Running() && strings.Contains(p.Log(), "ready to serve client requests")
	}
	undecided := func(p *lab.Proc) bool { return p.Running() && !serves(p) }
	for end := time.Now().Add(limit); slices.ContainsFunc(procs, undecided) && time.Now().Before(end); {
		require.NoError(t, sleep.For(t.Context(), 100*time.Millisecond))
	}
	var ids []string
	for i, p := range procs {
		if !serves(p) {
			continue
		}
		id, members := askPeerPort(t, nodes[i].host)
		if len(members) == 1 { // Single members with the same settings have the same cluster ID.
			id += nodes[i].host.Name
		}
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
			clusters = append(clusters, bootedCluster{members: members})
		}
		own := &clusters[slices.Index(ids, id)]
		own.serving = append(own.serving, i)
	}
	for _, p := range procs {
		p.Kill()
	}
	return clusters
}

// askPeerPort returns the cluster ID of a host's etcd, and the peer URLs of each member.
func askPeerPort(t *testing.T, h *lab.Host) (clusterID string, members []string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://127.0.0.1:2380/members", http.NoBody)
	require.NoError(t, err)
	response, err := h.HTTP(nil).Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	var all []lab.Member
	require.NoError(t, json.NewDecoder(response.Body).Decode(&all))
	for _, m := range all {
		members = append(members, strings.Join(m.PeerURLs, ","))
	}
	slices.Sort(members)
	return response.Header.Get("X-Etcd-Cluster-ID"), members
}
