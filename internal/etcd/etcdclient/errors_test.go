package etcdclient

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"
	"google.golang.org/grpc"
)

// With TLS, etcd serves gRPC through net/http. Each handler ends a request as a server may while it stops.
func TestCutOffRequestIsRetried(t *testing.T) {
	t.Parallel()
	for name, handler := range map[string]http.HandlerFunc{
		"no answer": func(http.ResponseWriter, *http.Request) {},
		"no trailers": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/grpc")
			assert.NoError(t, http.NewResponseController(w).Flush())
		},
		"a reset": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"raft has stopped": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/grpc")
			w.Header().Set("Grpc-Status", "2")
			w.Header().Set("Grpc-Message", raft.ErrStopped.Error())
		},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewUnstartedServer(handler)
			server.Config.Protocols = new(http.Protocols)
			server.Config.Protocols.SetUnencryptedHTTP2(true)
			server.Start()
			defer server.Close()
			client, err := Open([]string{server.URL}, Access{})
			require.NoError(t, err)
			defer client.Close()

			_, err = client.LocalList(t.Context())
			require.Error(t, err)
			assert.Equal(t, Unreachable, ReasonOf(err), err.Error())
		})
	}
}

func TestLoginDuringAHandoverIsRetried(t *testing.T) {
	t.Parallel()
	drop := func(any, grpc.ServerStream) error { return raft.ErrProposalDropped }
	server := grpc.NewServer(grpc.UnknownServiceHandler(drop))
	listener := listenAt(t, "127.0.0.1:0")
	go server.Serve(listener)
	defer server.Stop()

	_, err := Open([]string{"http://" + listener.Addr().String()}, Access{User: Root, Password: "secret"})

	var failed *Error
	require.ErrorAs(t, err, &failed)
	require.ErrorContains(t, err, raft.ErrProposalDropped.Error())
	assert.True(t, failed.Retryable())
}
