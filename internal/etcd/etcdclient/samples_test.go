package etcdclient

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/etcdinit/etcdinit/internal/testkit/freeport"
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

// A missing metric is an error, because 0 would mean no leader, no quota or an empty log.
func TestSingleMetrics(t *testing.T) {
	const format = "etcd_server_has_leader %s\netcd_server_quota_backend_bytes %s\netcd_server_proposals_applied_total %s\n"
	for name, tt := range map[string]struct {
		page    string
		leader  bool
		quota   int64
		applied uint64
		fails   bool
	}{
		"large numbers":   {page: fmt.Sprintf(format, "1", "8.589934592e+09", "1.2e+06"), leader: true, quota: 8 << 30, applied: 1200000},
		"no quota":        {page: fmt.Sprintf(format, "0", "-1", "0")},
		"another program": {page: "go_goroutines 8\n", fails: true},
		"a web page":      {page: "<html></html>\n", fails: true},
		"truncated":       {page: fmt.Sprintf(format, "1", "1", "1") + "etcd_server_id{serv", fails: true},
	} {
		url := serveMember(t, indexServer{}, tt.page)
		client := clientOf(t, url)
		if got, err := (Access{}).HasLeader(t.Context(), url); got != tt.leader || (err != nil) != tt.fails {
			t.Errorf("%s: HasLeader is %t, %v", name, got, err)
		}
		if got, err := client.Quota(t.Context(), url); got != tt.quota || (err != nil) != tt.fails {
			t.Errorf("%s: Quota is %d, %v", name, got, err)
		}
		if got, err := client.Applied(t.Context(), url); got != tt.applied || (err != nil) != tt.fails {
			t.Errorf("%s: Applied is %d, %v", name, got, err)
		}
	}
}

// A member that is down must not be reported as one with wrong metrics.
func TestMetricsOfAnUnreachableMember(t *testing.T) {
	url := "http://" + freeport.Addr(t)
	client := clientOf(t, url)
	errs := map[string]error{}
	_, errs["Peers"] = client.Peers(t.Context(), url)
	_, errs["Quota"] = client.Quota(t.Context(), url)
	_, errs["Applied"] = client.Applied(t.Context(), url)
	_, errs["Acknowledged"] = client.Acknowledged(t.Context(), url, 1)
	_, errs["HasLeader"] = Access{}.HasLeader(t.Context(), url)
	for request, err := range errs {
		if ReasonOf(err) != Unreachable {
			t.Errorf("%s: got %v, want the reason Unreachable", request, err)
		}
	}
}
