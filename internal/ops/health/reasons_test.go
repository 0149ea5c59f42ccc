package health

import (
	"errors"
	"syscall"
	"testing"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/exittest"
)

func TestNeitherDiscoveryNorTheClusterAnswers(t *testing.T) {
	refused := &etcdclient.Error{Reason: etcdclient.Unreachable, What: "connect", Err: syscall.ECONNREFUSED}
	connect := func() (Cluster, error) { return nil, refused }
	_, err := Compare(t.Context(), Options{DiscoveryErr: errors.New("no such host"), Connect: connect, ConnectWithoutLogin: connect})
	exittest.WantRefusal(t, err, exit.Disagree, "nothing-known", "no such host", "connection refused")
}
