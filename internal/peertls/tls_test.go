package peertls_test

import (
	"crypto/x509"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/peertls"
	"github.com/etcdinit/etcdinit/internal/peertls/certtest"
)

// TestClientUsage: a certificate that cannot be used for dialling is reported on its own node.
func TestClientUsage(t *testing.T) {
	ca := certtest.NewAuthority(t, "the CA")
	server := certtest.Loopback()
	server.Usage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	peer := ca.Issue("server", server)
	if own := strings.Join(peertls.CheckOwnCert(peer, "127.0.0.1", time.Now()), "\n"); !strings.Contains(own, "clientAuth") {
		t.Errorf("own findings: %q", own)
	}
	peer.ClientCertFile, peer.ClientKeyFile = ca.Issue("dial", certtest.Loopback()).CertFile, filepath.Join(ca.Dir, "dial-key.pem")
	if own := peertls.CheckOwnCert(peer, "127.0.0.1", time.Now()); len(own) > 0 {
		t.Errorf("with a client certificate of its own: %q", own)
	}
}
