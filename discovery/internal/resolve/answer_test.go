package resolve

import (
	"net/netip"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
)

func TestQueryQuotesTheName(t *testing.T) {
	query := Query(`etcd\032a.example.org`, dns.TypeA, netip.MustParseAddrPort("192.0.2.53:53"))
	assert.Equal(t, `query: dig A 'etcd\032a.example.org' @192.0.2.53`, query)
}
