package promotion

import (
	"cmp"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/peertls"
	"github.com/etcdinit/etcdinit/internal/testkit/certtest"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
	"github.com/etcdinit/etcdinit/internal/testkit/etcdtest"
	"github.com/etcdinit/etcdinit/internal/testkit/freeport"
)

// etcdPeerPort starts an etcd that requires client certificates on its peer port, and returns that port's URL.
func etcdPeerPort(t *testing.T, files peertls.Config) string {
	t.Helper()
	cfg := etcdtest.Empty(t, "c")
	cfg.ListenPeerUrls[0].Scheme = "https"
	cfg.PeerTLSInfo.CertFile = files.CertFile
	cfg.PeerTLSInfo.KeyFile = files.KeyFile
	cfg.PeerTLSInfo.TrustedCAFile = files.CAFile
	etcdtest.Bootstrap(t, cfg)
	return cfg.ListenPeerUrls[0].String()
}

// stoppingPeerPort returns the URL of a server that closes each connection after the handshake, as a stopping etcd can.
func stoppingPeerPort(t *testing.T, files peertls.Config) string {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(files.CertFile, files.KeyFile)
	require.NoError(t, err)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL
}

func closedPeerPort(t *testing.T, _ peertls.Config) string {
	t.Helper()
	return strings.Replace(freeport.URL(t), "http:", "https:", 1)
}

func TestHintForRejectedSourceAddress(t *testing.T) {
	t.Parallel()
	const published, loopback = "192.0.2.13", "127.0.0.1"
	responding := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(responding.Close)
	for name, tt := range map[string]struct {
		covers     string // the address in the certificate
		listen     func(*testing.T, peertls.Config) string
		advertised string // empty for a URL that this host cannot reach
		skipSAN    bool
		wantHint   bool
	}{
		"etcd rejects loopback":           {covers: published, listen: etcdPeerPort, wantHint: true},
		"the advertised URL responds":     {covers: published, listen: etcdPeerPort, advertised: responding.URL},
		"the peer port is closed":         {covers: published, listen: closedPeerPort},
		"the certificate covers loopback": {covers: loopback, listen: stoppingPeerPort},
		"etcd does not check addresses":   {covers: published, listen: stoppingPeerPort, skipSAN: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			leaf := certtest.Loopback()
			leaf.IPs = []net.IP{net.ParseIP(tt.covers)}
			files := certtest.NewAuthority(t, "ca").Issue("c", leaf)
			listener := tt.listen(t, files)
			f := clustertest.New()
			f.Listed.Members[2].PeerURLs = []string{cmp.Or(tt.advertised, closedPeerPort(t, files))}

			_, err := run(t.Context(), t, f, time.Minute, func(o *Options) {
				o.Wait = false
				o.Etcd.ListenPeerURLs = []string{listener}
				o.Etcd.PeerTLS = etcdconf.TLS{CertFile: files.CertFile, KeyFile: files.KeyFile, TrustedCAFile: files.CAFile, SkipClientSAN: tt.skipSAN}
				o.Peers = PeersOf(o.Etcd)
			})

			require.Equal(t, exit.ReasonNotYet, exit.ReasonOf(err), err)
			assert.False(t, f.Promoted)
			message := exit.AsError(err)
			assert.Contains(t, strings.Join(message.Details, "\n"), "ask c at")
			hint := "add the IP address 127.0.0.1 to the peer certificate " + files.CertFile
			assert.Equal(t, tt.wantHint, slices.Contains(message.Hints, hint), message.Hints)
		})
	}
}
