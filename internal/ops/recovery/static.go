package recovery

import (
	"net/url"
	"strings"

	"github.com/etcdinit/etcdinit/seed"
)

// staticSource is the discovery source that lists the members. It leaves out a member without a name,
// because that one was added but has never started.
func staticSource(members []seed.Member) string {
	readable := strings.NewReplacer("%3A", ":", "%2F", "/", "%3D", "=", "%2C", ",", "%5B", "[", "%5D", "]")
	var peers []string
	for _, m := range members {
		if m.Name != "" {
			escaped := url.QueryEscape(m.Name + "=" + strings.Join(m.PeerURLs, ","))
			peers = append(peers, "peer="+readable.Replace(escaped))
		}
	}
	return "static:?" + strings.Join(peers, "&")
}
