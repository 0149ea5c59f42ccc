package barrier

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/lease/leasehttp"
)

// leasePeer is an etcd that lists only the asking member.
type leasePeer struct {
	leases  http.HandlerFunc
	started atomic.Bool
	asked   atomic.Bool
}

func (p *leasePeer) probe(t *testing.T, state State, checkLogs bool) ProbeResult {
	t.Helper()
	own := freeURLs(t, "http", 1)[0]
	mux := http.NewServeMux()
	mux.HandleFunc("/members", func(w http.ResponseWriter, _ *http.Request) {
		clientURLs := "[]"
		if p.started.Load() {
			clientURLs = `["http://m0:2379"]`
		}
		w.Header().Set("X-Etcd-Cluster-Id", "c1")
		respond(w, `[{"id":1,"peerURLs":["`+own+`"],"clientURLs":`+clientURLs+`}]`)
	})
	mux.HandleFunc("POST /leases", func(w http.ResponseWriter, r *http.Request) {
		p.asked.Store(true)
		p.leases(w, r)
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	b, err := New(Config{Plan: planAt([]string{own, server.URL}, 0), State: state, CheckLogs: checkLogs})
	require.NoError(t, err)
	defer closeIt(t, b)
	result := b.Round(t.Context()).Peers[0].LastProbe
	require.Equal(t, Etcd, result.Kind)
	return result
}

func failsWith(status int, text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, text, status) }
}

func TestOnlyEtcdsAnswersShowItsLog(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		leases http.HandlerFunc
		want   LogState
		leader bool
	}{
		"the leader":          {failsWith(http.StatusNotFound, "lease not found"), LogApplied, true},
		"a follower":          {failsWith(http.StatusBadRequest, "not a primary lessor"), LogApplied, false},
		"a replay":            {failsWith(http.StatusRequestTimeout, leasehttp.ErrLeaseHTTPTimeout.Error()), LogApplying, false},
		"no such route":       {http.NotFound, LogUnrecognized, false},
		"another bad request": {failsWith(http.StatusBadRequest, "error reading body"), LogUnrecognized, false},
		"a proxy's timeout":   {failsWith(http.StatusRequestTimeout, "timeout"), LogUnrecognized, false},
		"another status":      {failsWith(http.StatusBadGateway, "lease not found"), LogUnrecognized, false},
		"success":             {func(http.ResponseWriter, *http.Request) {}, LogUnrecognized, false},
		"no answer":           {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, LogUnknown, false},
	} {
		t.Run(name, func(t *testing.T) {
			peer := leasePeer{leases: tt.leases}
			got := peer.probe(t, Waiting, true)
			assert.Equal(t, tt.want, got.Log)
			assert.Equal(t, tt.leader, got.Leader)
		})
	}
}

func TestListChangesWhileTheLogIsApplied(t *testing.T) {
	t.Parallel()
	var peer leasePeer
	peer.leases = func(w http.ResponseWriter, _ *http.Request) {
		peer.started.Store(true)
		http.Error(w, leaseNotPrimary, http.StatusBadRequest)
	}
	got := peer.probe(t, Waiting, true)
	assert.Equal(t, LogApplying, got.Log)
	assert.True(t, got.Members[0].Started)
}

func TestLogIsCheckedOnlyIfNeeded(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		state                    State
		checkLogs, started, want bool
	}{
		"an empty disk":     {state: Waiting, checkLogs: true, want: true},
		"a prepared disk":   {state: Prepared, checkLogs: true, want: true},
		"a seed":            {state: Committed, checkLogs: true},
		"listed as started": {state: Waiting, checkLogs: true, started: true},
		"not configured":    {state: Waiting},
	} {
		t.Run(name, func(t *testing.T) {
			peer := leasePeer{leases: http.NotFound}
			peer.started.Store(tt.started)
			peer.probe(t, tt.state, tt.checkLogs)
			assert.Equal(t, tt.want, peer.asked.Load())
		})
	}
}
