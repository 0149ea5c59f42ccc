package freeport

import (
	"net"
	"testing"
)

// NeedLoopbackRange skips the test unless this host has all of 127.0.0.0/8, as Linux does. macOS has
// only 127.0.0.1.
func NeedLoopbackRange(tb testing.TB) {
	tb.Helper()
	const unlikelyAlias = "127.251.0.1:0"
	conn, err := new(net.ListenConfig).ListenPacket(tb.Context(), "udp4", unlikelyAlias)
	if err != nil {
		tb.Skipf("this test needs more loopback addresses than 127.0.0.1: %v", err)
	}
	if err := conn.Close(); err != nil {
		tb.Fatal(err)
	}
}
