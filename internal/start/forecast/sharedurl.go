package forecast

import (
	"slices"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/seed"
)

// SharedURL returns a client URL of another voter that has no URL of its own, or "". This node's URLs do
// not count, because its etcd does not answer after the loss of its disk.
func SharedURL(state *seed.State) string {
	var byVoter [][]string
	advertisers := make(map[string]int)
	isLoopback := func(url string) bool { return hosturl.Loopback(hosturl.Host(url)) }
	for _, m := range state.Members {
		if m.ID == state.MemberID || m.IsLearner {
			continue
		}
		urls := slices.Compact(slices.Sorted(slices.Values(hosturl.ClientEndpoints(m.ClientURLs, m.PeerURLs))))
		if !slices.ContainsFunc(m.PeerURLs, isLoopback) {
			urls = slices.DeleteFunc(urls, isLoopback)
		}
		byVoter = append(byVoter, urls)
		for _, url := range urls {
			advertisers[url]++
		}
	}
	isOwn := func(url string) bool { return advertisers[url] == 1 }
	for _, urls := range byVoter {
		if len(urls) > 0 && !slices.ContainsFunc(urls, isOwn) {
			return urls[0]
		}
	}
	return ""
}
