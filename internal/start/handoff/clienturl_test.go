package handoff

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/testkit/certtest"
	"github.com/etcdinit/etcdinit/seed"
)

func TestClientURLWarning(t *testing.T) {
	t.Parallel()
	const (
		host, own, other, local, all = "a.example.org", "192.0.2.1", "198.51.100.1", "127.0.0.1", "0.0.0.0"
		notListening, notNamed       = "does not listen", "certificate lacks"
	)
	ca := certtest.NewAuthority(t, "ca")
	withName := ca.Issue("name", certtest.Leaf{Names: []string{"*.example.org"}}).CertFile
	withoutName := ca.Issue("address", certtest.Loopback()).CertFile
	urls := func(scheme, hosts, port string) (urls []string) {
		for host := range strings.FieldsSeq(hosts) {
			urls = append(urls, scheme+"://"+host+":"+port)
		}
		return urls
	}
	for name, tt := range map[string]struct {
		resolved, peers, clients string // resolved is "" if discovery has not answered.
		cert, advertised, want   string
	}{
		"all addresses":                  {resolved: own, peers: all, clients: all},
		"the peers' address":             {resolved: own, peers: own, clients: own + " " + local},
		"another network":                {resolved: own, peers: all, clients: other + " " + local, want: notListening},
		"peers on both networks":         {resolved: own, peers: own + " " + other, clients: other, want: notListening},
		"loopback":                       {resolved: own, peers: all, clients: local, want: notListening},
		"etcd's default":                 {resolved: own, peers: all, want: notListening},
		"etcd's default peer listener":   {resolved: own, clients: own},
		"a cluster on loopback":          {resolved: local, peers: all, clients: "localhost"},
		"NAT":                            {resolved: own, peers: other, clients: other},
		"no answer, another network":     {peers: own + " " + local, clients: other + " " + local, want: notListening},
		"no answer, loopback":            {peers: all, clients: local, want: notListening},
		"no answer, an address":          {peers: all, clients: other},
		"no answer, all on loopback":     {peers: local, clients: local},
		"advertised":                     {resolved: own, peers: all, clients: local, advertised: host},
		"a certificate with the name":    {resolved: own, peers: all, clients: all, cert: withName},
		"a certificate without the name": {resolved: own, peers: all, clients: all, cert: withoutName, want: notNamed},
		"a certificate that is missing":  {resolved: own, peers: all, clients: all, cert: ca.Dir + "/missing"},
	} {
		scheme := "http"
		if tt.cert != "" {
			scheme = "https"
		}
		b := &Builder{Etcd: &etcdconf.Config{
			ListenPeerURLs: urls("http", tt.peers, "2380"), ListenClientURLs: urls(scheme, tt.clients, "2379"),
			AdvertiseClients: urls(scheme, tt.advertised, "2379"), ClientTLS: etcdconf.TLS{CertFile: tt.cert},
		}}
		if tt.resolved != "" {
			b.Found = &peerset.Set{Peers: []discovery.Peer{{Addrs: []netip.Addr{netip.MustParseAddr(tt.resolved)}}}}
		}
		m, warns := b.ClientURLWarning(b.For(&seed.Member{Name: "a", PeerURLs: urls("http", host, "2380")}))
		if warns != (tt.want != "") || !strings.Contains(m.Msg, tt.want) {
			t.Errorf("%s: got %q, want %q", name, m.Msg, tt.want)
		}
		if warns {
			onlyLoopback := tt.clients == "" || tt.clients == local
			assert.Equal(t, onlyLoopback, strings.Contains(m.Hints[0], "listen-client-urls"), name)
		}
	}
}
