package resolve

import (
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/discovery/internal/dnstest"
)

func TestNextPassTriesEDNSAgain(t *testing.T) {
	const records = "two.example.com. A 192.0.2.1\ntwo.example.com. A 192.0.2.2\n"
	likeConsul := func(m *dns.Msg) {
		if m.IsEdns0() == nil {
			m.Answer = m.Answer[:1]
		}
	}
	server := dnstest.New(t, zone+records, dnstest.Faults{DropEDNS: true, Rewrite: likeConsul})
	first := pass(t, time.Minute, server.Addr())
	first.ednsWait = time.Millisecond
	answer, err := first.Ask(t.Context(), "two.example.com", dns.TypeA)
	require.NoError(t, err)
	require.Len(t, answer.Records, 1)

	server.SetFaults(dnstest.Faults{Rewrite: likeConsul})
	next, err := first.Pass()
	require.NoError(t, err)
	next.timeout = time.Minute
	next.ednsWait = time.Minute
	answer, err = next.Ask(t.Context(), "two.example.com", dns.TypeA)
	require.NoError(t, err)
	assert.Len(t, answer.Records, 2)
}
