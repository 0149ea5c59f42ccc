package barrier

import (
	"net"
	"sync"
)

// connLimit counts the connections, in total and per remote host.
type connLimit struct {
	mu      sync.Mutex
	all     int
	perHost map[string]int
}

func (c *connLimit) enter(host string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all >= maxConns || c.perHost[host] >= maxPerHost {
		return false
	}
	c.all++
	c.perHost[host]++
	return true
}

func (c *connLimit) leave(host string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all--
	c.perHost[host]--
	if c.perHost[host] == 0 {
		delete(c.perHost, host)
	}
}

// limitedListener closes connections beyond the limit, so that one host with many open connections
// does not keep the peers out.
type limitedListener struct {
	net.Listener
	limit *connLimit
}

func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		host, _, err := net.SplitHostPort(c.RemoteAddr().String())
		if err == nil && l.limit.enter(host) {
			return &countedConn{Conn: c, leave: sync.OnceFunc(func() { l.limit.leave(host) })}, nil
		}
		_ = c.Close() // nothing was sent
	}
}

type countedConn struct {
	net.Conn
	leave func()
}

func (c *countedConn) Close() error {
	c.leave()
	return c.Conn.Close()
}
