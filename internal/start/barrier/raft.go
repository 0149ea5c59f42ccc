package barrier

import (
	"cmp"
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

// maxCalledHosts limits how many Host headers are remembered for one caller.
const maxCalledHosts = 8

// Caller is an etcd that has connected to this process in order to reach a member. That proves that
// the member's URL leads here.
type Caller struct {
	From, To, Cluster string
	// PeerURLs are the caller's own URLs, as it reports them. A joining etcd with an empty database
	// knows its peers only by these.
	PeerURLs []string
	// CalledHosts are the Host headers of its requests. etcd takes them from the peer URLs that its member list
	// contains for the called member.
	CalledHosts []string
	// LastRequestAt is the time of its last request, since boot.
	LastRequestAt time.Duration
	// LongestGap is the longest time between two of its requests so far.
	LongestGap time.Duration
	// Unverified is set if a trusted CA has signed its certificate, but the lookups for its source address
	// have not ended. Such a request may prevent a bootstrap, and proves nothing else.
	Unverified bool
}

// raftClients are the etcds that have sent a request, by caller and called member.
type raftClients map[[3]string]Caller

// serveRaft records an etcd's request, and answers it with 404.
func (s *server) serveRaft(w http.ResponseWriter, r *http.Request) {
	held := time.After(raftHoldTime)
	findings, err := s.checkClient(r, quickCheckTime)
	if err != nil {
		s.onRaftRequest(r, true)
		findings, err = s.checkClient(r, raftHoldTime)
	}
	if err == nil && len(findings) == 0 {
		s.onRaftRequest(r, false)
	}
	if r.TLS != nil {
		s.hold(r, held)
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(ioTimeout)) // it fails only if the caller is gone
	http.NotFound(w, r)
}

// hold waits until the time is up, unless too many requests are held already.
func (s *server) hold(r *http.Request, until <-chan time.Time) {
	select {
	case s.raftSlots <- struct{}{}:
		defer func() { <-s.raftSlots }()
	default:
		return
	}
	select {
	case <-until:
	case <-s.closing: // net/http does not notice a closed connection while a body is unread
	case <-r.Context().Done():
	}
}

// recordRaftRequest records the caller. An unverified request does not replace a verified one.
func (b *Barrier) recordRaftRequest(r *http.Request, unverified bool) {
	h := r.Header
	c := Caller{From: headerID(h, "X-Server-From"), To: headerID(h, "X-Raft-To"), Cluster: headerID(h, "X-Etcd-Cluster-Id")}
	if !validID(c.From) || !validID(c.To) || !validID(c.Cluster) {
		return
	}
	if urls := h.Get("X-PeerURLs"); urls != "" {
		c.PeerURLs = sanitizeAll(strings.Split(urls, ","))
	}
	c.LastRequestAt = b.clock()
	c.Unverified = unverified
	key := [3]string{c.From, c.To, c.Cluster}
	b.mu.Lock()
	defer b.mu.Unlock()
	last, known := b.raftClients[key]
	if known && unverified && !last.Unverified {
		return
	}
	if !known && len(b.raftClients) >= maxRaftClients {
		return
	}
	if known {
		c.LongestGap = max(last.LongestGap, c.LastRequestAt-last.LastRequestAt)
	}
	c.CalledHosts = last.CalledHosts
	if host := sanitize(r.Host); !slices.Contains(c.CalledHosts, host) && len(c.CalledHosts) < maxCalledHosts {
		c.CalledHosts = append(slices.Clip(c.CalledHosts), host)
	}
	b.raftClients[key] = c
	if !known || last.Unverified != unverified {
		signal(b.wake)
	}
}

// headerID is an ID in a header, as etcd writes it.
func headerID(h http.Header, name string) string {
	return strings.TrimLeft(strings.ToLower(h.Get(name)), "0")
}

// Callers lists the etcds of a cluster that have sent a verified request here for one of its
// members, in ascending order.
func (b *Barrier) Callers(member, cluster string) (list []Caller) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.raftClients {
		if c.To == member && c.Cluster == cluster && !c.Unverified {
			list = append(list, c)
		}
	}
	slices.SortFunc(list, func(x, y Caller) int { return strings.Compare(x.From, y.From) })
	return list
}

// AllCallers lists every etcd that has sent a request here, for whichever member and cluster. The list is
// sorted, because a wait names the first caller and is logged again whenever its text changes.
func (b *Barrier) AllCallers() []Caller {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.SortedFunc(maps.Values(b.raftClients), func(x, y Caller) int {
		return cmp.Or(cmp.Compare(x.From, y.From), cmp.Compare(x.To, y.To), cmp.Compare(x.Cluster, y.Cluster))
	})
}
