// Package dnstest starts a dedicated DNS server for a test.
package dnstest

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/testkit/nameserver"
)

// Faults are possible errors of a server.
type Faults = nameserver.Faults

// Server is a DNS server.
type Server struct{ *nameserver.Server }

// New starts a server with the zone file zone on a free port of 127.0.0.1. It
// stops when the test ends.
func New(tb testing.TB, zone string, faults Faults) *Server {
	tb.Helper()
	s, err := nameserver.Start(zone, faults)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := s.Close(); err != nil {
			tb.Error(err)
		}
	})
	return &Server{s}
}

// Zone replaces the records by those of a zone file.
func (s *Server) Zone(tb testing.TB, zone string) {
	tb.Helper()
	if err := s.SetZone(zone); err != nil {
		tb.Fatal(err)
	}
}
