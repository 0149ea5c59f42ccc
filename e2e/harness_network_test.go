//go:build e2e

package e2e

import (
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// zoneWithM1At is the zone in which the name m1 points to a host.
func (c *cluster) zoneWithM1At(m1 *lab.Host) *lab.Zone {
	return lab.NewZone("example.org", time.Second).SRV("_etcd-server", 2380, c.hosts...).
		RoundRobin("m1", m1).Addrs(c.hosts[1:]...)
}

// zoneWithM3At is the zone in which the name m3 points to a host.
func (c *cluster) zoneWithM3At(h *lab.Host) *lab.Zone {
	return lab.NewZone("example.org", time.Second).SRV("_etcd-server", 2380, c.hosts...).
		RoundRobin("m3", h).Addrs(c.hosts[:2]...)
}

// zoneWithMovedHost is the zone in which the name of one host has the address of another one.
func (c *cluster) zoneWithMovedHost(from, to *lab.Host) *lab.Zone {
	service := "_etcd-server"
	if c.TLS {
		service = "_etcd-server-ssl"
	}
	zone := lab.NewZone(c.zone.Origin, 30*time.Second).SRV(service, 2380, c.hosts...)
	for _, h := range c.hosts {
		if h == from {
			zone.RoundRobin(from.Name, to)
		} else {
			zone.Addrs(h)
		}
	}
	return zone
}

// hardwareAddr is the hardware address of a host.
func (c *cluster) hardwareAddr(h *lab.Host) string {
	c.t.Helper()
	fields := strings.Fields(h.MustRun(c.Tool("ip"), "-o", "link", "show", "eth0"))
	if i := slices.Index(fields, "link/ether"); i >= 0 {
		return fields[i+1]
	}
	c.t.Fatalf("no hardware address of %s in %q", h.Name, fields)
	return ""
}

// forward is a proxy on a host's client port that leads to another host's client port.
func (c *cluster) forward(from, to *lab.Host) {
	c.t.Helper()
	l := from.Listen(net.JoinHostPort(from.Addr4().String(), "2379"))
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := from.Dial(c.t.Context(), "tcp", net.JoinHostPort(to.Addr4().String(), "2379"))
			if err != nil {
				_ = in.Close() // a proxy's client sees it
				continue
			}
			pipe := func(dst, src net.Conn) {
				_, _ = io.Copy(dst, src) // it ends with either side
				_ = dst.Close()          // the other direction may have
			}
			go pipe(in, out)
			go pipe(out, in)
		}
	}()
}
