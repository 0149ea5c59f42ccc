package etcdclient

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPeerListIsLimited(t *testing.T) {
	const member = `{"id":10276657743932975437,"name":"etcd-0","peerURLs":["https://etcd-0.etcd.default.svc.cluster.local:2380"],` +
		`"clientURLs":["https://etcd-0.etcd.default.svc.cluster.local:2379"]}`
	listOf := func(members int) (List, error) {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Etcd-Cluster-Id", "1")
			fmt.Fprint(w, "[", strings.Repeat(member+",", members-1), member, "]")
		}))
		defer server.Close()
		return Access{}.PeerList(t.Context(), server.URL)
	}

	list, err := listOf(1000)
	require.NoError(t, err)
	assert.Len(t, list.Members, 1000)

	list, err = listOf(2000)
	assert.ErrorContains(t, err, "larger than 256 KiB")
	assert.Empty(t, list.Members)
}
