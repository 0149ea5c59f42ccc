package agent

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// calledNode is a node with an empty disk whose discovery source lists only itself. Host 4 runs an etcd
// that keeps connecting to it. The node listens for a limited time, so the tests run in a synctest bubble.
type calledNode struct {
	listNode
	address        lateAddress
	stopConnecting context.CancelFunc
	calledByIP     atomic.Bool // the caller knows the node by its IP address, and not by its peer URL
}

func newCalledNode(t *testing.T) *calledNode {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	n := &calledNode{listNode: listNode{newLab(t, 1).node(t, "m1")}, stopConnecting: stop}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.addr(privateIP)+"/raft/stream/message/4", http.NoBody)
	require.NoError(t, err)
	req.Header = http.Header{"X-Server-From": {"4"}, "X-Raft-To": {"1"}, "X-Etcd-Cluster-Id": {"a"}, "X-Peerurls": {n.url(4)}}
	transport := &http.Transport{DialContext: n.address.network.dial, DisableKeepAlives: true}
	var connecting sync.WaitGroup
	t.Cleanup(connecting.Wait)
	connecting.Go(func() {
		for sleep.For(ctx, 100*time.Millisecond) == nil {
			req := req.Clone(ctx)
			if !n.calledByIP.Load() {
				req.Host = strings.TrimPrefix(n.peerURL("m1"), "http://")
			}
			if resp, err := transport.RoundTrip(req); err == nil {
				assert.NoError(t, resp.Body.Close())
			}
		}
	})
	return n
}

// serves runs a handler at the peer URL of host 4.
func (n *calledNode) serves(t *testing.T, h http.Handler) {
	t.Helper()
	server := &http.Server{Handler: h}
	l := n.address.network.listen(n.addr(n.lab.ip(4)))
	go server.Serve(l)
	t.Cleanup(func() { assert.NoError(t, server.Close()) })
}

// answers lets host 4 return a member list that includes the node.
func (n *calledNode) answers(t *testing.T) {
	t.Helper()
	members := append(n.list(t, "m1"), n.started(4)...)
	n.serves(t, fakeEtcd("a", func() []listed { return members }))
}

func (n *calledNode) start(t *testing.T, change ...func(*Config)) *running {
	t.Helper()
	booted := time.Now().Add(-maxBootWait)
	bubbleClock := func(c *Config) { c.clock = func() time.Duration { return time.Since(booted) } }
	return n.node.start(t, append([]func(*Config){n.address.use(t, n.node), bubbleClock}, change...)...)
}

// An etcd that discovery lacks may be of this node's cluster, until its member list shows otherwise.
func TestBootstrapAwaitsTheAnswerOfACaller(t *testing.T) {
	t.Parallel()
	const unanswered = "cannot be asked for its members"
	hangs := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	for name, test := range map[string]func(*testing.T, *calledNode){
		"its first answer is late": func(t *testing.T, n *calledNode) {
			n.serves(t, hangs)
			r := n.start(t)
			r.sees(unanswered)
			n.answers(t)
			r.refused(exit.Unsafe, "cluster-runs", "running on members that discovery lacks")
			wantUnseeded(t, n.node)
		},
		"it never answers": func(t *testing.T, n *calledNode) {
			n.start(t, withTimeout(time.Minute)).refused(exit.Unsafe, "cluster-runs", unanswered, n.url(4))
			wantUnseeded(t, n.node)
		},
		"it stops": func(t *testing.T, n *calledNode) {
			r := n.start(t)
			r.sees(unanswered)
			n.stopConnecting()
			assert.Equal(t, Seeded, r.ok().Action)
		},
		"it does not list this node": func(t *testing.T, n *calledNode) {
			n.serves(t, fakeEtcd("a", func() []listed { return n.started(4) }))
			assert.Equal(t, Seeded, n.start(t).ok().Action)
		},
		"it calls a reused address, and never answers": func(t *testing.T, n *calledNode) {
			n.calledByIP.Store(true)
			assert.Equal(t, Seeded, n.start(t, withTimeout(time.Minute)).ok().Action)
		},
		"this node may not join": func(t *testing.T, n *calledNode) {
			assert.Equal(t, Seeded, n.start(t, ifRunning(decision.Refuse)).ok().Action)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := newCalledNode(t)
				n.address.arrive()
				test(t, n)
			})
		})
	}
}
