package resolve

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
)

// bypassTime is how long to wait for the servers behind systemd-resolved: they may answer only to it.
const bypassTime = 400 * time.Millisecond

// hostDespiteStub is askHost, but avoids the addresses that the stub of systemd-resolved makes up.
//
// For this host's own name, the stub returns all local addresses, even bridge and link-local ones. It
// also answers from /etc/hosts, where Debian and cloud-init give the full name the address 127.0.1.1.
func (p *Pass) hostDespiteStub(ctx context.Context, name string) (Host, *discovery.Error) {
	if name == p.own {
		if behind, ok := p.behindStub(ctx, name); ok {
			return behind, nil
		}
		return p.askHost(ctx, name)
	}
	h, err := p.askHost(ctx, name)
	if err != nil || !p.mayBeFromHostsFile(h) {
		return h, err
	}
	behind, ok := p.behindStub(ctx, name)
	isLocal := func(a netip.Addr) bool { return slices.Contains(behind.Addrs, a.Unmap()) }
	if !ok || !slices.ContainsFunc(p.addrs, isLocal) {
		return h, nil
	}
	p.LogOnce(zap.InfoLevel, "stub "+name, "systemd-resolved has a loopback address for "+name+": using the answer of the servers behind it")
	return behind, nil
}

// mayBeFromHostsFile reports whether a host has a loopback address, and the stub is in use.
func (p *Pass) mayBeFromHostsFile(h Host) bool {
	return slices.ContainsFunc(h.Addrs, netip.Addr.IsLoopback) && p.usesStub()
}

func (p *Pass) usesStub() bool {
	return slices.ContainsFunc(p.servers, func(s netip.AddrPort) bool { return slices.Contains(p.stubs, s) })
}

// behindStub asks the servers behind systemd-resolved. It fails if no stub is in use, if no other
// server is known, or if they have no address.
func (p *Pass) behindStub(ctx context.Context, name string) (_ Host, ok bool) {
	if !p.usesStub() {
		return Host{}, false
	}
	upstream := &Pass{Client: p.Client, has4: p.has4, has6: p.has6}
	if upstream.read(p.upstream) != nil || upstream.usesStub() {
		return Host{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, bypassTime)
	defer cancel()
	h, err := upstream.askHost(ctx, name)
	return h, err == nil
}
