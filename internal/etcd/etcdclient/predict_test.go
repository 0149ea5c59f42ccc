package etcdclient

import (
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/testkit/certtest"
)

// TestDenialWithoutCA: an etcd that asks for no client certificate has no trusted-ca-file, so a join
// verifies the members against the system's roots.
func TestDenialWithoutCA(t *testing.T) {
	ca := certtest.NewAuthority(t, "ca")
	server := ca.Issue("server", certtest.Loopback())
	etcd := &etcdconf.Config{
		DataDir: t.TempDir(), ListenClientURLs: []string{"https://0.0.0.0:2379"},
		ClientTLS: etcdconf.TLS{CertFile: server.CertFile, KeyFile: server.KeyFile},
	}
	member := serveTLS(t, server)
	for _, tt := range []struct {
		name   string
		change func(*Access)
		denied bool
	}{
		{"no CA", func(*Access) {}, true},
		{"the members' CA", func(a *Access) { a.CAFile = ca.Path }, false},
		{"skip-verify", func(a *Access) { a.Insecure = true }, false},
	} {
		access := AccessOf(etcd.ClientTLS, etcd.ClientListeners())
		tt.change(&access)
		if err := access.probe(t.Context(), member); (err != nil) != tt.denied {
			t.Errorf("%s: a real connection ends with %v", tt.name, err)
		}
		if denial := access.Denial(etcd).Cause; strings.Contains(denial, "does not trust") != tt.denied {
			t.Errorf("%s: the predicted denial is %q", tt.name, denial)
		}
	}
}
