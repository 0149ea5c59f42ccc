package etcdclient

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// indexServer is member 1, which reports the given indexes.
type indexServer struct {
	etcdserverpb.UnimplementedMaintenanceServer
	committed, applied uint64
}

func (m indexServer) Status(context.Context, *etcdserverpb.StatusRequest) (*etcdserverpb.StatusResponse, error) {
	return &etcdserverpb.StatusResponse{
		Header: &etcdserverpb.ResponseHeader{MemberId: 1}, RaftIndex: m.committed, RaftAppliedIndex: m.applied,
	}, nil
}

// serveMember serves a status and a page of metrics on one port, as etcd does, and returns its URL.
func serveMember(t *testing.T, status indexServer, page string) string {
	t.Helper()
	rpc := grpc.NewServer()
	etcdserverpb.RegisterMaintenanceServer(rpc, status)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/metrics" {
			fmt.Fprint(w, page)
		} else {
			rpc.ServeHTTP(w, r)
		}
	}))
	server.Config.Protocols = new(http.Protocols)
	server.Config.Protocols.SetHTTP1(true)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

func pageOf(id int, metrics string) string {
	return fmt.Sprintf("# TYPE etcd_server_id gauge\netcd_server_id{server_id=\"%x\"} 1\n%s\n", id, metrics)
}

func TestAppliedIndexAfterASnapshot(t *testing.T) {
	const metric = "# TYPE etcd_server_proposals_applied_total gauge\netcd_server_proposals_applied_total "
	for name, tt := range map[string]struct {
		reported uint64
		page     string
		want     uint64
	}{
		"snapshot installed": {279, pageOf(1, metric+"1.2e+06"), 1200000},
		"really behind":      {279, pageOf(1, metric+"279"), 279},
		"newer metrics":      {279, pageOf(1, metric+"1.3e+06"), 1200000},
		"another member":     {279, pageOf(2, metric+"1.2e+06"), 279},
		"no metrics":         {279, "", 279},
		"a little behind":    {1199990, pageOf(1, metric+"1.2e+06"), 1199990},
	} {
		url := serveMember(t, indexServer{committed: 1200000, applied: tt.reported}, tt.page)
		s, err := clientOf(t, url).StatusOf(t.Context(), Member{ID: 1, ClientURLs: []string{url}})
		if err != nil || s.Applied != tt.want {
			t.Errorf("%s: got %d, %v, want %d", name, s.Applied, err, tt.want)
		}
	}
}
