package barrier

import (
	"crypto/x509"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/start/peertls"
	"github.com/etcdinit/etcdinit/internal/testkit/certtest"
)

// TestCertificateFindings: what a probe reports about the other's certificate, and what CheckOwnCert reports
// about the same one on its own node.
func TestCertificateFindings(t *testing.T) {
	ca, other := certtest.NewAuthority(t, "the CA"), certtest.NewAuthority(t, "another CA")
	elsewhere, expired, early, client := certtest.Loopback(), certtest.Loopback(), certtest.Loopback(), certtest.Loopback()
	elsewhere.IPs, elsewhere.Names = nil, []string{"etcd-1.example.org"}
	expired.Before, expired.After = -2*time.Hour, -time.Hour
	early.Before, early.After = time.Hour, 2*time.Hour
	client.Usage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	worst := expired
	worst.IPs = []net.IP{net.IPv4(192, 0, 2, 1)}
	for _, tt := range []struct {
		name string
		peer peertls.Config
		want []string
	}{
		{"good", ca.Issue("good", certtest.Loopback()), nil},
		{"another host's", ca.Issue("elsewhere", elsewhere), []string{"does not cover 127.0.0.1", "etcd-1.example.org"}},
		{
			"no SAN", ca.Issue("nosan", certtest.Leaf{Before: -time.Hour, After: time.Hour, Usage: certtest.BothUsages()}),
			[]string{"does not cover 127.0.0.1", "no SAN"},
		},
		{"expired", ca.Issue("expired", expired), []string{"expired at "}},
		{"not yet", ca.Issue("early", early), []string{"valid only from", "clock"}},
		{"client only", ca.Issue("client", client), []string{"serverAuth"}},
		{"another CA", other.Issue("outsider", certtest.Loopback()), []string{"signed by CN=another CA", "does not know"}},
		{"all at once", ca.Issue("worst", worst), []string{"does not cover 127.0.0.1", "192.0.2.1", "expired at "}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			urls := freeURLs(t, "https", 2)
			peer := tt.peer
			peer.CAFile, peer.ClientCertAuth = ca.Path, false
			me := startAt(t, urls, 0, ca.Issue("me", certtest.Loopback()))
			startAt(t, urls, 1, peer)
			p := me.Round(t.Context()).Peers[0]
			if want := map[bool]PeerStatus{true: IsWaiting, false: Unreachable}[tt.want == nil]; p.Status != want {
				t.Errorf("the peer is %v: %s", p.Status, p.LastProbe.Detail)
			}
			if tt.want == nil && len(p.LastProbe.CertFindings) > 0 {
				t.Errorf("findings: %q", p.LastProbe.CertFindings)
			}
			own := peertls.CheckOwnCert(peer, "127.0.0.1", time.Now())
			if tt.want == nil && len(own) > 0 {
				t.Errorf("own findings: %q", own)
			}
			for _, w := range tt.want {
				if !strings.Contains(strings.Join(p.LastProbe.CertFindings, "\n"), w) || !strings.Contains(p.LastProbe.Detail, w) {
					t.Errorf("no %q in %q, detail %s", w, p.LastProbe.CertFindings, p.LastProbe.Detail)
				}
				if !strings.Contains(strings.Join(own, "\n"), w) {
					t.Errorf("no %q in its own findings %q", w, own)
				}
			}
		})
	}
}

// TestMutual: a peer without a certificate of the CA gets no answer.
func TestMutual(t *testing.T) {
	ca, other := certtest.NewAuthority(t, "the CA"), certtest.NewAuthority(t, "another CA")
	urls := freeURLs(t, "https", 2)
	startAt(t, urls, 1, ca.Issue("peer", certtest.Loopback()))
	outsider := other.Issue("outsider", certtest.Loopback())
	outsider.CAFile = ca.Path
	if p := startAt(t, urls, 0, outsider).Round(t.Context()).Peers[0]; p.Status != Unreachable {
		t.Errorf("an outsider is answered: %v", p.Status)
	}
}

func TestAutoTLS(t *testing.T) {
	urls := freeURLs(t, "https", 2)
	a := startAt(t, urls, 0, peertls.Config{Auto: true})
	startAt(t, urls, 1, peertls.Config{Auto: true})
	if got := statuses(a.Round(t.Context())); got != "waiting" {
		t.Errorf("got the status %q, want waiting", got)
	}
}

// TestMixedSchemes: one side speaks TLS, the other does not.
func TestMixedSchemes(t *testing.T) {
	urls := freeURLs(t, "http", 2)
	startAt(t, urls, 1, peertls.Config{})
	secure := strings.Replace(urls[1], "http:", "https:", 1)
	p := startAt(t, []string{urls[0], secure}, 0, peertls.Config{}).Round(t.Context()).Peers[0]
	if p.Status != Unreachable || !strings.Contains(p.LastProbe.Detail, "plain HTTP") {
		t.Errorf("got %v: %s; want an unreachable peer and a mention of plain HTTP", p.Status, p.LastProbe.Detail)
	}
}

func TestBadTLSFiles(t *testing.T) {
	ca := certtest.NewAuthority(t, "the CA")
	good := ca.Issue("good", certtest.Loopback())
	other := ca.Issue("other", certtest.Loopback())
	for _, tt := range []struct {
		name string
		tls  peertls.Config
		want string
	}{
		{"no such file", peertls.Config{CertFile: "/nonexistent/cert.pem", KeyFile: good.KeyFile}, "/nonexistent/cert.pem"},
		{"another key", peertls.Config{CertFile: good.CertFile, KeyFile: other.KeyFile}, other.KeyFile},
		{
			"a CA without a certificate",
			peertls.Config{CertFile: good.CertFile, KeyFile: good.KeyFile, CAFile: good.KeyFile},
			"holds no certificate",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if own := strings.Join(peertls.CheckOwnCert(tt.tls, "127.0.0.1", time.Now()), "\n"); !strings.Contains(own, tt.want) {
				t.Errorf("own findings: %q", own)
			}
			if _, err := New(Config{Plan: planAt([]string{"http://127.0.0.1:1"}, 0), TLS: tt.tls}); err == nil ||
				!strings.Contains(err.Error(), tt.want) {
				t.Errorf("start: %v", err)
			}
		})
	}
}
