package recovery

import (
	"net/url"
	"slices"
	"testing"

	"github.com/etcdinit/etcdinit/seed"
)

func TestStaticSource(t *testing.T) {
	t.Parallel()
	source, err := url.Parse(staticSource([]seed.Member{
		{Name: "a+b&c#d", PeerURLs: []string{"https://[2001:db8::1]:2380", "https://192.0.2.1:2380"}},
		{PeerURLs: []string{"https://192.0.2.2:2380"}},
		{Name: "e", PeerURLs: []string{"https://192.0.2.3:2380"}},
	}))
	must(t, err)
	want := []string{"a+b&c#d=https://[2001:db8::1]:2380,https://192.0.2.1:2380", "e=https://192.0.2.3:2380"}
	if got := source.Query()["peer"]; !slices.Equal(got, want) {
		t.Errorf("%s lists %q", source, got)
	}
}
