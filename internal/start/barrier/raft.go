package barrier

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// raftPath begins the paths that an etcd calls on a member's peer port as soon as it knows the
// member: https://github.com/etcd-io/etcd, server/etcdserver/api/rafthttp.
const raftPath = "/raft"

// maxRaftClients limits what unknown clients can make this agent remember.
const maxRaftClients = 4 * MaxMembers

// Caller is an etcd that has connected to this process in order to reach a member. That proves that
// the member's URL leads here.
type Caller struct {
	From, To, Cluster string
	// PeerURLs are the caller's own URLs, as it reports them. A joining etcd with an empty database
	// knows its peers only by these.
	PeerURLs []string
	// At is the time of its last request, since boot.
	At time.Duration
}

// raftClients are the etcds that have sent a request, by caller and called member.
type raftClients map[[3]string]Caller

// recordRaftRequest records the caller. The request itself is answered with 404.
func (b *Barrier) recordRaftRequest(h http.Header) {
	c := Caller{From: headerID(h, "X-Server-From"), To: headerID(h, "X-Raft-To"), Cluster: headerID(h, "X-Etcd-Cluster-Id")}
	if !validID(c.From) || !validID(c.To) || !validID(c.Cluster) {
		return
	}
	if urls := h.Get("X-PeerURLs"); urls != "" {
		c.PeerURLs = sanitizeAll(strings.Split(urls, ","))
	}
	c.At = b.clock()
	key := [3]string{c.From, c.To, c.Cluster}
	b.mu.Lock()
	defer b.mu.Unlock()
	_, known := b.raftClients[key]
	if !known && len(b.raftClients) >= maxRaftClients {
		return
	}
	b.raftClients[key] = c
	if !known {
		signal(b.wake)
	}
}

// headerID is an ID in a header, as etcd writes it.
func headerID(h http.Header, name string) string {
	return strings.TrimLeft(strings.ToLower(h.Get(name)), "0")
}

// Callers lists the etcds of a cluster that have sent a request here for one of its
// members, in ascending order.
func (b *Barrier) Callers(member, cluster string) (list []Caller) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.raftClients {
		if c.To == member && c.Cluster == cluster {
			list = append(list, c)
		}
	}
	slices.SortFunc(list, func(x, y Caller) int { return strings.Compare(x.From, y.From) })
	return list
}

// AllCallers lists every etcd that has sent a request here, for whichever member and cluster.
func (b *Barrier) AllCallers() []Caller {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Values(b.raftClients))
}
