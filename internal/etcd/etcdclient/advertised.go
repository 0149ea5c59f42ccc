package etcdclient

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/base/dial"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// peerListLimit limits the answer of /members. A real member needs about 200 bytes, but a decoded
// list can need a hundred times the memory of its text.
const peerListLimit = 256 << 10

// Connects reports whether one of the endpoints accepts a connection with this access.
func (a Access) Connects(ctx context.Context, endpoints []string) bool {
	ctx, cancel := dial.WithTimeout(ctx, DialTime)
	defer cancel()
	_, found := firstAnswer(ctx, endpoints, func(ctx context.Context, endpoint string) (struct{}, bool) {
		return struct{}{}, a.probe(ctx, endpoint) == nil
	})
	return found
}

// AdvertisedClientURLs asks the peer ports for the client URLs of the voters. The access must be that
// for peer ports, and client that for client ports. It needs no quorum, and returns nil if no etcd answers.
func (a Access) AdvertisedClientURLs(ctx context.Context, peerURLs []string, client Access) []string {
	urls, _ := firstAnswer(ctx, peerURLs, func(ctx context.Context, peerURL string) ([]string, bool) {
		list, err := a.PeerList(ctx, peerURL)
		if err != nil {
			return nil, false
		}
		var urls []string
		for _, m := range list.Members {
			for _, u := range client.EndpointsOf(m) {
				// Another host's socket or loopback address would lead to whatever runs here.
				at, isTCP := hosturl.Split(u)
				remoteLoopback := hosturl.Loopback(at.Host) && !hosturl.Loopback(hosturl.Host(peerURL))
				if isTCP && !m.IsLearner && !remoteLoopback {
					urls = append(urls, u)
				}
			}
		}
		slices.Sort(urls)
		return slices.Compact(urls), len(urls) > 0
	})
	return urls
}

// PeerList returns the member list of the etcd at a peer URL. The access must be that for peer ports.
// It needs no quorum and no user, and a learner answers too.
func (a Access) PeerList(ctx context.Context, peerURL string) (List, error) {
	ctx, cancel := dial.WithTimeout(ctx, DialTime)
	defer cancel()
	what := "list the members at " + peerURL
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, peerURL+"/members", http.NoBody)
	if err != nil {
		return List{}, &Error{Other, what, err}
	}
	resp, err := a.peerRoundTrip(req)
	if err != nil {
		return List{}, retryableFailure(what, err)
	}
	defer resp.Body.Close()
	var members []struct {
		ID         uint64   `json:"id"`
		Name       string   `json:"name"`
		PeerURLs   []string `json:"peerURLs"`
		ClientURLs []string `json:"clientURLs"`
		IsLearner  bool     `json:"isLearner"`
	}
	cluster, err := types.IDFromString(resp.Header.Get("X-Etcd-Cluster-Id"))
	body := &io.LimitedReader{R: resp.Body, N: peerListLimit}
	if err == nil {
		err = json.NewDecoder(body).Decode(&members)
	}
	if err != nil && body.N == 0 {
		return List{}, &Error{Other, what, fmt.Errorf("the answer is larger than %d KiB", peerListLimit>>10)}
	}
	if err != nil {
		return List{}, &Error{Other, what, fmt.Errorf("no member list of an etcd (HTTP %s)", resp.Status)}
	}
	list := List{ClusterID: cluster}
	for _, m := range members {
		list.Members = append(list.Members, Member{
			ID: types.ID(m.ID), Name: m.Name, IsLearner: m.IsLearner,
			PeerURLs: m.PeerURLs, ClientURLs: hosturl.ReplaceWildcard(m.ClientURLs, m.PeerURLs),
		})
	}
	return list, nil
}

// firstAnswer asks all URLs at once, and returns the first answer that is accepted.
func firstAnswer[T any](ctx context.Context, urls []string, ask func(context.Context, string) (T, bool)) (answer T, found bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first sync.Once
	var asking sync.WaitGroup
	for _, url := range urls {
		asking.Go(func() {
			if value, ok := ask(ctx, url); ok {
				first.Do(func() {
					answer = value
					found = true
				})
				cancel()
			}
		})
	}
	asking.Wait()
	return answer, found
}
