package hosturl

import (
	"strings"
	"testing"
)

func TestReplaceWildcard(t *testing.T) {
	for _, c := range []struct{ client, peer, want string }{
		{"http://0.0.0.0:2379", "https://a:2380", "http://a:2379"},
		{"https://[::]:2379", "https://[2001:db8::1]:2380", "https://[2001:db8::1]:2379"},
		{"http://0.0.0.0:2379", "http://a:2380 http://b:2380", "http://a:2379 http://b:2379"},
		{"http://0.0.0.0:2379 http://[::]:2379 http://a:2379", "http://a:2380", "http://a:2379"},
		{"http://c:2379 unix://etcd.sock", "http://a:2380", "http://c:2379 unix://etcd.sock"},
		{"http://0.0.0.0:2379", "http://0.0.0.0:2380", "http://0.0.0.0:2379"},
		{"", "http://a:2380", ""},
	} {
		if got := strings.Join(ReplaceWildcard(strings.Fields(c.client), strings.Fields(c.peer)), " "); got != c.want {
			t.Errorf("%q with peer URLs %q: got %q, want %q", c.client, c.peer, got, c.want)
		}
	}
}
