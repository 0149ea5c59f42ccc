package barrier

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/start/peertls"
	"github.com/etcdinit/etcdinit/internal/testkit/certtest"
)

// TestRefusals: a peer that etcd would refuse is no probe result on either side, and both sides
// get the reason.
func TestRefusals(t *testing.T) {
	ca, other := certtest.NewAuthority(t, "the CA"), certtest.NewAuthority(t, "another CA")
	issue := func(name string, change func(*certtest.Leaf)) peertls.Config {
		l := certtest.Loopback()
		if change != nil {
			change(&l)
		}
		return ca.Issue(name, l)
	}
	for _, tt := range []struct {
		name   string
		change func(here, there *peertls.Config) // here judges there's certificate, calls it, and is called by it
		// seen is what the judge reports about the other's certificate when it dials; told is its
		// answer to the other's calls. Nothing: it passes.
		seen, informed string
	}{
		{"nothing is asked", func(_, _ *peertls.Config) {}, "", ""},
		{"allowed name", func(here, _ *peertls.Config) { here.AllowedCN = "me,peer" }, "", ""},
		{"a name with a comma", func(here, _ *peertls.Config) { here.AllowedCN = "not,peer" }, "", ""},
		{
			"not an allowed name", func(here, _ *peertls.Config) { here.AllowedCN = "me,mine" }, `common name "peer", and allowed-cn is me,mine`,
			`common name "peer", and allowed-cn is me,mine`,
		},
		{"allowed host", func(here, _ *peertls.Config) { here.AllowedHostname = "etcd.example.org,127.0.0.1" }, "", ""},
		{
			"not an allowed host", func(here, _ *peertls.Config) { here.AllowedHostname = "etcd.example.org" },
			"is for 127.0.0.1, and allowed-hostname is etcd.example.org", "allowed-hostname is etcd.example.org",
		},
		{
			"revoked", func(here, _ *peertls.Config) { here.CRLFile = ca.Revoke("crl.der", false, 7, 2) }, "",
			"is revoked: peer-crl-file " + ca.Dir + "/crl.der names its serial number 2",
		},
		{"revoked, in PEM", func(here, _ *peertls.Config) { here.CRLFile = ca.Revoke("crl.pem", true, 2) }, "", "is revoked"},
		{"not revoked", func(here, _ *peertls.Config) { here.CRLFile = ca.Revoke("none.der", false, 7) }, "", ""},
		{"not revoked, in PEM", func(here, _ *peertls.Config) { here.CRLFile = ca.Revoke("nonepem.pem", true, 7) }, "", ""},
		{"a file without a revocation list", func(here, _ *peertls.Config) { here.CRLFile = ca.Path }, "", "is not a revocation list"},
		{"no list", func(here, _ *peertls.Config) { here.CRLFile = "/nonexistent/crl" }, "", "/nonexistent/crl"},
		{"another address", func(_, there *peertls.Config) {
			c := issue("elsewhere", func(l *certtest.Leaf) { l.IPs = []net.IP{net.IPv4(127, 0, 0, 9)} })
			there.ClientCertFile, there.ClientKeyFile = c.CertFile, c.KeyFile
		}, "", "is for 127.0.0.9, and the call comes from 127.0.0.1"},
		{"another address, not looked at", func(here, there *peertls.Config) {
			c := issue("elsewhere", func(l *certtest.Leaf) { l.IPs = []net.IP{net.IPv4(127, 0, 0, 9)} })
			there.ClientCertFile, there.ClientKeyFile = c.CertFile, c.KeyFile
			here.SkipClientSAN = true
		}, "", ""},
		{"server only", func(_, there *peertls.Config) {
			c := issue("server", func(l *certtest.Leaf) { l.Usage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} })
			there.ClientCertFile, there.ClientKeyFile = c.CertFile, c.KeyFile
		}, "", "lacks the extended key usage clientAuth"},
		{"server only, not asked for", func(here, there *peertls.Config) {
			*there = issue("server", func(l *certtest.Leaf) { l.Usage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} })
			*here = peertls.Config{CertFile: here.CertFile, KeyFile: here.KeyFile} // and no CA: the system's CAs do not know the peer's
		}, "does not know", ""},
		{"client only", func(_, there *peertls.Config) {
			c := *there
			*there = issue("client", func(l *certtest.Leaf) { l.Usage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} })
			there.ClientCertFile, there.ClientKeyFile = c.CertFile, c.KeyFile
		}, "lacks the extended key usage serverAuth", ""},
		{"of another CA", func(_, there *peertls.Config) {
			c := other.Issue("outsider", certtest.Loopback())
			there.ClientCertFile, there.ClientKeyFile = c.CertFile, c.KeyFile
		}, "", "signed by CN=another CA"},
		{"expired", func(_, there *peertls.Config) {
			c := issue("old", func(l *certtest.Leaf) { l.Before, l.After = -2*time.Hour, -time.Hour })
			there.ClientCertFile, there.ClientKeyFile = c.CertFile, c.KeyFile
		}, "", "expired at"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			urls := freeURLs(t, "https", 2)
			here, there := issue("me", nil), issue("peer", nil)
			tt.change(&here, &there)
			judge, judged := startAt(t, urls, 0, here), startAt(t, urls, 1, there)
			mine := judge.Round(t.Context()).Peers[0]
			theirs := judged.Round(t.Context()).Peers[0]
			again := judge.View().Peers[0]
			if tt.seen == "" && (mine.Status != IsWaiting || mine.LastProbe.Trust != NoTLSFailure) ||
				tt.seen != "" && (mine.Status != Unreachable || mine.LastProbe.Trust != BadCert || mine.Summary() != "bad certificate" ||
					!strings.Contains(mine.LastProbe.Detail, tt.seen)) {
				t.Errorf("dialled, it is %s: %s", mine.Summary(), mine.LastProbe.Detail)
			}
			if tt.informed == "" && (theirs.LastProbe.Trust == RefusesOwnCert || again.RefusalReason != "") {
				t.Errorf("its calls are refused: %s, %s", theirs.LastProbe.Detail, again.RefusalReason)
			}
			if tt.informed != "" && (theirs.Status != Unreachable || theirs.LastProbe.Trust != RefusesOwnCert ||
				!strings.Contains(theirs.LastProbe.Detail, tt.informed) || !strings.Contains(again.RefusalReason, tt.informed)) {
				t.Errorf("its calls: %s: %s; here: %s", theirs.Summary(), theirs.LastProbe.Detail, again.RefusalReason)
			}
		})
	}
}

// TestCommonTLS: versions and cipher suites are the configured ones.
func TestCommonTLS(t *testing.T) {
	ca := certtest.NewAuthority(t, "the CA")
	good := ca.Issue("me", certtest.Loopback())
	suite := func(id uint16) []string { return []string{tls.CipherSuiteName(id)} }
	for _, tt := range []struct {
		name        string
		here, there func(*peertls.Config)
		want        Trust
	}{
		{
			"1.3 and up to 1.2", func(c *peertls.Config) { c.MinVersion = "TLS1.3" }, func(c *peertls.Config) { c.MaxVersion = "TLS1.2" },
			NoCommonTLS,
		},
		{
			"up to 1.2 and 1.3", func(c *peertls.Config) { c.MaxVersion = "TLS1.2" }, func(c *peertls.Config) { c.MinVersion = "TLS1.3" },
			NoCommonTLS,
		},
		{"1.2 both", func(c *peertls.Config) { c.MaxVersion = "TLS1.2" }, func(c *peertls.Config) { c.MinVersion = "TLS1.2" }, NoTLSFailure},
		{"no suite for the key", func(c *peertls.Config) {
			c.MaxVersion, c.CipherSuites = "TLS1.2", suite(tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256)
		}, func(*peertls.Config) {}, NoCommonTLS},
		{"a suite for the key", func(c *peertls.Config) {
			c.MaxVersion, c.CipherSuites = "TLS1.2", suite(tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)
		}, func(*peertls.Config) {}, NoTLSFailure},
	} {
		t.Run(tt.name, func(t *testing.T) {
			urls := freeURLs(t, "https", 2)
			here, there := good, good
			tt.here(&here)
			tt.there(&there)
			me := startAt(t, urls, 0, here)
			startAt(t, urls, 1, there)
			p := me.Round(t.Context()).Peers[0]
			if p.LastProbe.Trust != tt.want || (p.Status == Unreachable) != (tt.want != NoTLSFailure) ||
				(p.Summary() == "no TLS in common") != (tt.want == NoCommonTLS) {
				t.Errorf("got %s: %s; want the trust %v", p.Summary(), p.LastProbe.Detail, tt.want)
			}
		})
	}
	for _, bad := range []peertls.Config{{CipherSuites: []string{"TLS_NONE"}}, {MinVersion: "1.3"}, {MaxVersion: "TLS1.1"}} {
		if _, err := bad.Load(); err == nil {
			t.Errorf("%+v passes", bad)
		}
	}
}

// TestFilesWin: certificate files are used and checked, although peer-auto-tls is set.
func TestFilesWin(t *testing.T) {
	ca := certtest.NewAuthority(t, "the CA")
	peer := ca.Issue("peer", certtest.Loopback())
	both := peer
	both.Auto = true
	if both.Unchecked() || !(peertls.Config{Auto: true}).Unchecked() {
		t.Error("which one counts?")
	}
	elsewhere := ca.Issue("elsewhere", certtest.Leaf{
		IPs: []net.IP{net.IPv4(127, 0, 0, 9)}, Before: -time.Hour, After: time.Hour,
		Usage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
	elsewhere.Auto = true
	urls := freeURLs(t, "https", 2)
	me := startAt(t, urls, 0, both)
	startAt(t, urls, 1, elsewhere)
	if p := me.Round(t.Context()).Peers[0]; p.LastProbe.Trust != BadCert || !slices.ContainsFunc(p.LastProbe.CertFindings,
		func(f string) bool { return strings.Contains(f, "does not cover 127.0.0.1") }) {
		t.Errorf("got %s: %s; want a certificate that does not cover 127.0.0.1", p.Summary(), p.LastProbe.Detail)
	}
}

// TestCheckedOnce: as in etcd, a client is checked once for each connection. A client that is revoked later is
// refused on its next connection, and on every one after it.
func TestCheckedOnce(t *testing.T) {
	ca := certtest.NewAuthority(t, "the CA")
	urls := freeURLs(t, "https", 2)
	here := ca.Issue("me", certtest.Loopback())
	here.CRLFile = ca.Revoke("none.der", false, 7)
	startAt(t, urls, 0, here)
	peer := startAt(t, urls, 1, ca.Issue("peer", certtest.Loopback()))
	want := func(trust Trust) {
		t.Helper()
		if p := peer.Round(t.Context()).Peers[0]; p.LastProbe.Trust != trust || p.Status.SamePlan() != (trust == NoTLSFailure) {
			t.Errorf("got %s: %s; want the trust %v", p.Summary(), p.LastProbe.Detail, trust)
		}
	}
	want(NoTLSFailure)
	require.NoError(t, os.Remove(here.CRLFile)) // without its list, etcd refuses every certificate
	want(NoTLSFailure)
	peer.Redial()
	want(RefusesOwnCert)
	want(RefusesOwnCert)
}
