package hosturl

import (
	"slices"
	"strings"
)

// QualifyBare returns a member's URLs with the host of one of its peer URLs in place of each bare
// name, which is the first label of that host. A pod's bare name resolves only inside that pod.
func QualifyBare(urls, peerURLs []string) []string {
	var qualified []string
	for _, url := range urls {
		qualified = appendNew(qualified, qualify(url, peerURLs))
	}
	return qualified
}

func qualify(raw string, peerURLs []string) string {
	u, ok := Split(raw)
	name := Canonical(u.Host)
	if !ok || Loopback(name) || !strings.HasPrefix(u.Scheme, "http") {
		return raw
	}
	for _, peerURL := range peerURLs {
		host := Host(peerURL)
		label, _, hasDomain := strings.Cut(Canonical(host), ".")
		if hasDomain && label == name && !IsIP(host) {
			u.Host = host
			return u.String()
		}
	}
	return raw
}

// ClientEndpoints returns the URLs at which another machine tries a member's client port. A bare name
// stays ahead of its qualified form, because the server's certificate may contain only the bare name.
func ClientEndpoints(clientURLs, peerURLs []string) []string {
	endpoints := ReplaceWildcard(clientURLs, peerURLs)
	for _, url := range QualifyBare(endpoints, peerURLs) {
		endpoints = appendNew(endpoints, url)
	}
	return endpoints
}

// appendNew appends a URL unless the list contains it.
func appendNew(urls []string, url string) []string {
	if slices.Contains(urls, url) {
		return urls
	}
	return append(urls, url)
}
