package hosturl

import (
	"strings"
	"testing"
)

func TestClientEndpoints(t *testing.T) {
	for _, tt := range []struct{ name, client, peer, want string }{
		{"a bare name", "http://a:2379", "https://a.etcd:2380", "http://a:2379 http://a.etcd:2379"},
		{"another spelling", "http://A:2379", "http://a.etcd.:2380", "http://A:2379 http://a.etcd.:2379"},
		{"the second peer URL", "http://a:2379", "http://192.0.2.1:2380 http://a.etcd:2380", "http://a:2379 http://a.etcd:2379"},
		{"both forms", "http://a.etcd:2379 http://a:2379", "http://a.etcd:2380", "http://a.etcd:2379 http://a:2379"},
		{"a wildcard", "http://0.0.0.0:2379", "http://a.etcd:2380", "http://a.etcd:2379"},
		{"a Service's name", "http://etcd:2379", "http://etcd-0.etcd:2380", "http://etcd:2379"},
		{"two labels", "http://a.etcd:2379", "http://a.etcd.prod:2380", "http://a.etcd:2379"},
		{"a bare peer URL", "http://a:2379", "http://a:2380", "http://a:2379"},
		{"an address has no labels", "http://192:2379", "http://192.0.2.1:2380", "http://192:2379"},
		{"loopback", "http://localhost:2379", "http://localhost.localdomain:2380", "http://localhost:2379"},
		{"a socket", "unix://a:2379", "http://a.etcd:2380", "unix://a:2379"},
		{"none published", "", "http://a.etcd:2380", ""},
	} {
		if got := strings.Join(ClientEndpoints(strings.Fields(tt.client), strings.Fields(tt.peer)), " "); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
