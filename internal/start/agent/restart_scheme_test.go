package agent

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/testkit/exittest"
)

// listingM1At returns an etcd of the node's cluster that lists m1 with the given scheme.
func (n *node) listingM1At(t *testing.T, scheme string) http.Handler {
	t.Helper()
	list := n.list(t, "m1", "m2", "m3")
	m1 := slices.IndexFunc(list, func(l listed) bool { return l.name == "m1" })
	list[m1].urls = []string{strings.Replace(n.peerURL("m1"), "http", scheme, 1)}
	return fakeEtcd(n.state(t).ClusterID.String(), func() []listed { return list })
}

// enablePeerTLS configures certificates and an https peer listener. Discovery then fails, as it does for a pod
// that is not in DNS yet, but the peers' names still resolve.
func (n *node) enablePeerTLS() {
	n.flags = append(n.flags, etcdFlag("listen-peer-urls", "https://"+n.addr(n.ip)), etcdFlag("peer-auto-tls", "true"))
	n.breakDNS("m1", &discovery.Error{Kind: discovery.Retry, Msg: "no answer"})
	n.hosts = map[string]string{}
	for i, name := range n.names[1:] {
		n.hosts[name+".example.org"] = n.lab.ip(i + 2)
	}
}

// The data of m1 has an http URL, and m1 restarts with peer certificates.
func TestPeerSchemeWithoutDiscoveryAnswer(t *testing.T) {
	t.Parallel()
	const otherCluster, slowHTTPS = "another cluster", "https, slowly"
	checkLevel := func(level decision.RestartCheck) func(*Config) {
		return func(c *Config) { c.RestartCheck = level }
	}
	for _, tt := range []struct {
		name      string
		size      int
		listeners string
		peers     []string // the scheme with which m2, m3 and so on list m1; the others are down
		change    func(*Config)
		noSource  bool
		refused   bool
	}{
		{name: "all peers list http", size: 3, listeners: "https", peers: []string{"http", "http"}, refused: true},
		{name: "one peer completes a quorum", size: 3, listeners: "https", peers: []string{"http"}, refused: true},
		{name: "two members", size: 2, listeners: "https", peers: []string{"http"}, refused: true},
		{name: "a quorum of five", size: 5, listeners: "https", peers: []string{"http", "http"}, refused: true},
		{name: "another cluster answers too", size: 3, listeners: "https", peers: []string{"http", otherCluster}, refused: true},
		{name: "all peers list https", size: 3, listeners: "https", peers: []string{"https", "https"}},
		{name: "a lagging peer answers first", size: 3, listeners: "https", peers: []string{"http", slowHTTPS}},
		{name: "fewer than a quorum", size: 5, listeners: "https", peers: []string{"http"}},
		{name: "no peer answers", size: 3, listeners: "https"},
		{name: "an http listener", size: 3, listeners: "http", peers: []string{"http", "http"}},
		{name: "both listeners", size: 3, listeners: "https http", peers: []string{"http", "http"}},
		{name: "a single member", size: 1, listeners: "https"},
		{name: "no discovery source", size: 3, listeners: "https", peers: []string{"http", "http"}, noSource: true},
		{name: "the local check", size: 3, listeners: "https", peers: []string{"http", "http"}, change: checkLevel(decision.CheckLocal)},
		{name: "no check", size: 3, listeners: "https", peers: []string{"http", "http"}, change: checkLevel(decision.CheckOff)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := usedAmong(t, tt.size)
			for i, peer := range tt.peers {
				switch ip := n.lab.ip(i + 2); peer {
				case otherCluster:
					n.serve(t, ip, n.etcdWithAllStarted(t, "c9"))
				case slowHTTPS:
					n.serve(t, ip, delayed(n.listingM1At(t, "https")))
				default:
					n.serve(t, ip, n.listingM1At(t, peer))
				}
			}
			n.enablePeerTLS()
			before := tree(t, n.data)

			r := n.start(t, func(c *Config) {
				c.roundTimeOverride = labTime
				c.Etcd.ListenPeerURLs = nil
				for scheme := range strings.FieldsSeq(tt.listeners) {
					c.Etcd.ListenPeerURLs = append(c.Etcd.ListenPeerURLs, scheme+"://"+n.addr(n.ip))
				}
				if tt.noSource {
					c.Etcd.Name = "m1"
					c.Discovery.Source = ""
					c.Discovery.List = peerset.List{}.With(n.state(t).Members)
				}
				if tt.change != nil {
					tt.change(c)
				}
			})

			if !tt.refused {
				r.ok()
				return
			}
			r.refused(exit.Config, "peer-scheme", "reaches m1 at http://m1.example.org", "m2", "Nothing was changed")
			assert.Equal(t, before, tree(t, n.data))
		})
	}
}

// usedAmong returns the node m1 of a cluster of the given size, with data on which etcd has run.
func usedAmong(t *testing.T, size int) *node {
	t.Helper()
	nodes := newLab(t, size).nodes(t)
	n := nodes[0]
	n.commit(t, labRoster(t, nodes, nil))
	n.release(t)
	n.recordVote(t)
	return n
}

// delayed makes an etcd answer after the others.
func delayed(etcd http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(100 * time.Millisecond):
			etcd.ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	})
}

func TestPeerSchemeIsRefusedAtEveryEntryPoint(t *testing.T) {
	t.Parallel()
	n := nodeWithUsedData(t)
	n.serveAsOtherMembers(t, n.listingM1At(t, "http"))
	n.enablePeerTLS()

	err := n.verify(t)

	exittest.WantRefusal(t, err, exit.Config, "peer-scheme", "Turn on peer TLS")
	assert.Empty(t, exit.AsError(err).Commands, "discovery has not confirmed that the data is this node's")
	n.startAs(t, true /* dry */).refused(exit.Config, "peer-scheme")
}
