package hosturl

import (
	"slices"
	"strings"
)

// Same reports whether two lists have the same URLs, in any order and any spelling of their hosts. A
// cluster that etcd bootstrapped itself keeps the spelling of its configuration.
func Same(a, b []string) bool {
	return slices.Equal(a, b) || slices.Equal(CanonicalSet(a), CanonicalSet(b))
}

// Share reports whether two lists have a URL in common.
func Share(a, b []string) bool {
	inB := CanonicalSet(b)
	return slices.ContainsFunc(CanonicalSet(a), func(u string) bool { return slices.Contains(inB, u) })
}

// CanonicalSet returns the URLs with canonical hosts, sorted and without duplicates.
func CanonicalSet(urls []string) []string {
	set := slices.Clone(urls)
	for i, raw := range set {
		if u, ok := Split(strings.TrimSpace(raw)); ok {
			u.Host = Canonical(u.Host)
			set[i] = u.String()
		}
	}
	slices.Sort(set)
	return slices.Compact(set)
}

// FirstHost returns the host of the first URL, or "" for an empty list.
func FirstHost(urls []string) string {
	if len(urls) == 0 {
		return ""
	}
	return Host(urls[0])
}

// HasHost reports whether a URL has this host, in any spelling.
func HasHost(url, host string) bool { return Canonical(Host(url)) == Canonical(host) }
