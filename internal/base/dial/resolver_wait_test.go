package dial

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestQuickAnswerStandsInForASlowLookup(t *testing.T) {
	withResolver(t, func(t *testing.T, r *Resolver, server *nameServer) {
		server.set("192.0.2.1", 0)
		require.Equal(t, "192.0.2.1", outcome(r.LookupHost(t.Context(), "a")))
		server.set("192.0.2.2", 5*time.Second)
		began := time.Now()
		assert.Equal(t, "192.0.2.1", outcome(r.LookupHost(t.Context(), "a")))
		assert.Equal(t, slowTime, time.Since(began))
		time.Sleep(5 * time.Second)
		assert.Equal(t, "192.0.2.2", outcome(r.LookupHost(t.Context(), "a")))
	})
}

func TestQuickDenialDoesNotStandIn(t *testing.T) {
	withResolver(t, func(t *testing.T, r *Resolver, server *nameServer) {
		require.Equal(t, "missing", outcome(r.LookupHost(t.Context(), "a")))
		time.Sleep(LookupTime)
		server.set("192.0.2.1", 5*time.Second)
		assert.Equal(t, "192.0.2.1", outcome(r.LookupHost(t.Context(), "a")))
	})
}

func TestCallersShareOneWait(t *testing.T) {
	withResolver(t, func(t *testing.T, r *Resolver, server *nameServer) {
		server.set("", time.Hour)
		began := time.Now()
		for range 3 {
			assert.Equal(t, "expired", outcome(r.LookupHost(t.Context(), "a")))
		}
		assert.Equal(t, LookupTime+2*correctionTime, time.Since(began))
		server.set("192.0.2.1", 0)
		time.Sleep(time.Second)
		assert.Equal(t, "192.0.2.1", outcome(r.LookupHost(t.Context(), "a")))
	})
}
