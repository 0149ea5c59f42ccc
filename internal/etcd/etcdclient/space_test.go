package etcdclient

import "testing"

func TestActivityOf(t *testing.T) {
	const (
		snapshot = `grpc_method="Snapshot",grpc_service="etcdserverpb.Maintenance",grpc_type="server_stream"}`
		requests = "# TYPE grpc_server_started_total counter\n" +
			`grpc_server_started_total{grpc_method="Watch",grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"} 9` + "\n" +
			"grpc_server_started_total{" + snapshot + " 3\n" +
			"# TYPE grpc_server_handled_total counter\n" +
			`grpc_server_handled_total{grpc_code="OK",` + snapshot + " 2\n"
		allEnded = requests + `grpc_server_handled_total{grpc_code="Canceled",` + snapshot + " 1\n"
	)
	for metrics, want := range map[string]Activity{
		requests: {SendsSnapshot: true},
		allEnded: {},
		allEnded + `etcd_network_snapshot_send_inflights_total{To="2"} 1`: {SendsSnapshot: true},
		allEnded + "etcd_disk_defrag_inflight 1":                          {Defragments: true},
	} {
		url := serveMember(t, indexServer{}, pageOf(1, metrics))
		c := clientOf(t, url)
		if got, err := c.ActivityOf(t.Context(), Member{ID: 1, ClientURLs: []string{url}}); err != nil || got != want {
			t.Errorf("got %+v, %v from\n%s", got, err, metrics)
		}
		if _, err := c.ActivityOf(t.Context(), Member{ID: 2, ClientURLs: []string{url}}); err == nil {
			t.Error("the metrics of another member are accepted")
		}
	}
}
