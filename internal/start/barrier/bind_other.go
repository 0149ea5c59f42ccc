//go:build !linux

package barrier

import "net"

// withShutdown returns l unchanged, because only Linux can shut a listening socket down.
func withShutdown(l net.Listener) net.Listener { return l }
