package barrier

import (
	"net"
	"syscall"
)

// withShutdown returns a listener that frees its address as soon as it is closed.
func withShutdown(l net.Listener) net.Listener {
	if tcp, ok := l.(*net.TCPListener); ok {
		return shutdownListener{tcp}
	}
	return l
}

// shutdownListener frees its address when it is closed, even if another process still has the socket. A child
// that this process is starting has a copy of every descriptor until its exec. Closing only this copy
// would leave the socket listening, and an etcd that starts next could not bind the address.
type shutdownListener struct{ *net.TCPListener }

func (l shutdownListener) Close() error {
	if raw, err := l.SyscallConn(); err == nil {
		// Close reports a listener that is closed already.
		_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RD) })
	}
	return l.TCPListener.Close()
}
