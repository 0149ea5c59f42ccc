package barrier

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/start/peertls"
)

// BindFunc listens on an address of the form host:port.
type BindFunc func(ctx context.Context, network, addr string) (net.Listener, error)

func bind(ctx context.Context, raw string, listen BindFunc, m *peertls.Checker) (net.Listener, error) {
	u, ok := hosturl.Split(raw)
	switch {
	case u.Scheme == "https" && !m.CanListen():
		return nil, fmt.Errorf("listen-peer-urls: %s without a peer certificate (peer-transport-security)", raw)
	case !ok || (u.Scheme != "http" && u.Scheme != "https"):
		return nil, fmt.Errorf("listen-peer-urls: %s: only http and https are supported", raw)
	}
	l, err := listen(ctx, "tcp", u.Addr())
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, &ListenError{Addr: u.Addr(), UsedBy: identifyListener(ctx, u, m), Err: err}
	}
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return nil, &ListenError{Addr: u.Addr(), Err: err}
	}
	if err != nil {
		return nil, fmt.Errorf("listen for peers on %s: %w", u.Addr(), err)
	}
	return withShutdown(l), nil
}

// ListenError reports that a listen address cannot be used now, because another process uses it or
// this host does not have it yet. Both conditions can end by themselves.
type ListenError struct {
	Addr string
	// UsedBy names that process, if it is known.
	UsedBy ProbeResult
	// Err is the cause.
	Err error
}

func (e *ListenError) Error() string {
	switch e.UsedBy.Kind {
	case Etcd:
		return fmt.Sprintf("etcd already runs here: the listen address %s belongs to an etcd %s of cluster %s",
			e.Addr, e.UsedBy.Version, e.UsedBy.ClusterID)
	case Agent:
		return fmt.Sprintf("another etcdinit already runs here: the listen address %s belongs to the agent of member %s (%s)",
			e.Addr, e.UsedBy.Answer.MemberID, e.UsedBy.Answer.State)
	case NoAnswer, InvalidAnswer:
	}
	if e.AddressAbsent() {
		return "the listen address " + e.Addr + " is on no interface of this host yet (ip address lists them)"
	}
	return "the listen address " + e.Addr + " is in use by another program (ss -ltnp shows which)"
}

func (e *ListenError) Unwrap() error { return e.Err }

// AddressAbsent reports whether this host does not have the address: an interface that comes up late,
// or a virtual address that another host still has.
func (e *ListenError) AddressAbsent() bool { return errors.Is(e.Err, syscall.EADDRNOTAVAIL) }

// identifyListener finds out which kind of process listens at an address that could not be bound.
func identifyListener(ctx context.Context, u hosturl.URL, m *peertls.Checker) ProbeResult {
	if ip := net.ParseIP(u.Host); u.Host == "" || (ip != nil && ip.IsUnspecified()) {
		u.Host = "localhost"
	}
	open := m.WithoutChecks()                 // its certificate does not matter: this is only for a message
	once := func() time.Duration { return 0 } // each connection is used once
	p := &prober{checker: open, dial: (&net.Dialer{}).DialContext, clock: once}
	ctx, cancel := context.WithTimeout(ctx, RoundTime)
	defer cancel()
	return p.askURL(ctx, "", u.String(), announcement{}, probeOptions{})
}
