package agent

import (
	"context"
	"net"
	"sync"
	"syscall"
)

// memoryNetwork connects goroutines without sockets, so that it works with the clock of synctest.
type memoryNetwork struct {
	mu        sync.Mutex
	listeners map[string]*memoryListener
}

// listen replaces any earlier listener at the address.
func (m *memoryNetwork) listen(addr string) net.Listener {
	l := &memoryListener{addr: addr, calls: make(chan net.Conn), closed: make(chan struct{})}
	l.close = sync.OnceFunc(func() { close(l.closed) })
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.listeners == nil {
		m.listeners = make(map[string]*memoryListener)
	}
	m.listeners[addr] = l
	return l
}

func (m *memoryNetwork) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	m.mu.Lock()
	l := m.listeners[addr]
	m.mu.Unlock()
	if l == nil {
		return nil, syscall.ECONNREFUSED
	}
	client, server := net.Pipe()
	select {
	case l.calls <- memoryConn{server, "192.0.2.1:40000"}:
		return memoryConn{client, addr}, nil
	case <-l.closed:
		return nil, syscall.ECONNREFUSED
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
