package hosturl

import "slices"

// Same reports whether two lists have the same URLs, in any order.
func Same(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// FirstHost returns the host of the first URL, or "" for an empty list.
func FirstHost(urls []string) string {
	if len(urls) == 0 {
		return ""
	}
	return Host(urls[0])
}
