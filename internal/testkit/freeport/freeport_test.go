package freeport

import (
	"net"
	"testing"
)

// Without the reservation, this many ports contain about 20 duplicates.
func TestPortsAreDistinctAndFree(t *testing.T) {
	seen := map[string]bool{}
	for range 500 {
		addr := Addr(t)
		if seen[addr] {
			t.Fatalf("%s was returned twice", addr)
		}
		seen[addr] = true
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp4", addr)
		if err != nil {
			t.Fatal(err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestPortOfAListenerIsNotReserved(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if _, err := reserve(t.Context(), l.Addr().(*net.TCPAddr).AddrPort().Port()); err == nil {
		t.Errorf("%s was reserved", l.Addr())
	}
}
