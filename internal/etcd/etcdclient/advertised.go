package etcdclient

import (
	"context"
	"encoding/json"
	"slices"
	"sync"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// Connects reports whether one of the endpoints accepts a connection with this access.
func (a Access) Connects(ctx context.Context, endpoints []string) bool {
	ctx, cancel := context.WithTimeout(ctx, DialTime)
	defer cancel()
	_, found := firstAnswer(ctx, endpoints, func(ctx context.Context, endpoint string) (struct{}, bool) {
		return struct{}{}, a.probe(ctx, endpoint) == nil
	})
	return found
}

// AdvertisedClientURLs asks the peer ports for the client URLs of the voters. The access must be that
// for peer ports. It needs no quorum, and returns nil if no etcd answers.
func (a Access) AdvertisedClientURLs(ctx context.Context, peerURLs []string) []string {
	ctx, cancel := context.WithTimeout(ctx, DialTime)
	defer cancel()
	urls, _ := firstAnswer(ctx, peerURLs, func(ctx context.Context, peerURL string) ([]string, bool) {
		var members []struct {
			PeerURLs   []string `json:"peerURLs"`
			ClientURLs []string `json:"clientURLs"`
			IsLearner  bool     `json:"isLearner"`
		}
		page, err := a.get(ctx, "list the members at "+peerURL, peerURL+"/members")
		if err != nil || json.Unmarshal(page, &members) != nil {
			return nil, false
		}
		var urls []string
		for _, m := range members {
			for _, u := range hosturl.ReplaceWildcard(m.ClientURLs, m.PeerURLs) {
				// Another host's socket or loopback address would lead to whatever runs here.
				at, isTCP := hosturl.Split(u)
				if isTCP && !m.IsLearner && (!hosturl.Loopback(at.Host) || hosturl.Loopback(hosturl.Host(peerURL))) {
					urls = append(urls, u)
				}
			}
		}
		slices.Sort(urls)
		return slices.Compact(urls), len(urls) > 0
	})
	return urls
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
				first.Do(func() { answer, found = value, true })
				cancel()
			}
		})
	}
	asking.Wait()
	return answer, found
}
