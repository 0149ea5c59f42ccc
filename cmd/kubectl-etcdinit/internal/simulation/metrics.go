package simulation

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
)

const metricsFormat = `# TYPE etcd_mvcc_db_total_size_in_bytes gauge
etcd_mvcc_db_total_size_in_bytes %g
etcd_mvcc_db_total_size_in_use_in_bytes 6.291456e+07
etcd_server_has_leader %d
etcd_server_is_leader %d
etcd_server_is_learner %d
etcd_server_quota_backend_bytes 2.147483648e+09
etcd_server_version{server_version="%s"} 1
`

// serveMetricsPort is the API server's proxy to a pod. target is SCHEME:POD:PORT. The first voter that runs is the leader.
func (w *Cluster) serveMetricsPort(target, path string) (code int, body any) {
	pod := strings.TrimSuffix(strings.TrimPrefix(target, "http:"), ":2381")
	switch {
	case w.isDown(pod):
		return http.StatusServiceUnavailable, `{"kind":"Status","message":"error trying to reach service: connection refused"}`
	case path == "health" && w.HasAlarm:
		return http.StatusServiceUnavailable, `{"health":"false","reason":"ALARM CORRUPT"}`
	case path == "health" && w.IsQuotaFull:
		return http.StatusServiceUnavailable, `{"health":"false","reason":"ALARM NOSPACE"}`
	case path == "health":
		return http.StatusOK, `{"health":"true","reason":""}`
	}
	size := float64(100 << 20)
	if w.IsQuotaFull {
		size = 2047 << 20 // The alarm comes with the write that would exceed the quota.
	}
	hasLeader := w.ServingCluster() == w.Volumes[pod].Cluster
	isLeader := hasLeader && pod == lists.Filter(w.voterNames(), func(pod string) bool { return !w.isDown(pod) })[0]
	gauge := map[bool]int{true: 1}
	version := cmp.Or(w.EtcdVersion, "3.6.0")
	// Before 3.6, a learner that has received a copy of the database does not set its gauge.
	reportsLearner := w.Volumes[pod].IsLearner && version >= "3.6"
	return http.StatusOK, fmt.Sprintf(metricsFormat, size, gauge[hasLeader], gauge[isLeader], gauge[reportsLearner], version)
}
