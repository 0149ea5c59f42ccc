package inspect

import (
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"strconv"
	"strings"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
)

// Metrics are what a running etcd reports about itself at its metrics port, which needs no credentials.
type Metrics struct {
	Version                        string
	IsLeader, IsLearner, HasLeader bool
	Size, Quota                    int64 // of the database, in bytes; Quota is not positive if there is none
	SizeInUse                      int64 // the part of Size that a defragmentation would keep

	// KnowsAlarms is set if /health has reported no alarm, or has named one. etcd 3.4 does not say why it is unhealthy.
	KnowsAlarms bool
	alarm       string
}

// KnowsIfLearner reports whether IsLearner is set for every learner. Before 3.6, etcd sets its gauge only when it applies
// its own addition from the log, which a learner that has received a copy of the database never does.
func (m Metrics) KnowsIfLearner() bool {
	return !strings.HasPrefix(m.Version, "3.4.") && !strings.HasPrefix(m.Version, "3.5.")
}

// IsQuotaFull reports whether the cluster refuses writes for lack of space. The alarm remains after the database has shrunk.
func (m Metrics) IsQuotaFull() bool { return m.alarm == "NOSPACE" || m.Quota > 0 && m.Size >= m.Quota }

// HasCorruptAlarm reports whether the member has named a CORRUPT alarm.
func (m Metrics) HasCorruptAlarm() bool { return m.alarm == "CORRUPT" }

// ReadMetrics reads /metrics and /health. etcd's gauge for alarms is no substitute, because a restart resets it.
func ReadMetrics(ctx context.Context, c *kube.Cluster, p *core.Pod) (Metrics, error) {
	text, err := c.ReadMetricsPort(ctx, p, "metrics", nil /* query */)
	if err != nil {
		return Metrics{}, err
	}
	m, err := parseMetrics(string(text))
	if err != nil {
		return Metrics{}, err
	}
	// An alarm comes with an error status. A serializable check does not wait for a quorum.
	body, _ := c.ReadMetricsPort(ctx, p, "health", map[string]string{"serializable": "true"})
	m.alarm, m.KnowsAlarms = parseHealth(body)
	return m, nil
}

// parseMetrics reads the few gauges that all minor versions of etcd have.
func parseMetrics(text string) (Metrics, error) {
	version := regexp.MustCompile(`(?m)^etcd_server_version\{server_version="([\w.+-]+)"\} 1$`).FindStringSubmatch(text)
	isComplete := version != nil
	gauge := func(name string) int64 {
		_, rest, _ := strings.Cut(text, "\n"+name+" ")
		number, _, _ := strings.Cut(rest, "\n")
		value, err := strconv.ParseFloat(number, 64)
		isComplete = isComplete && err == nil
		return int64(value)
	}
	m := Metrics{
		IsLeader: gauge("etcd_server_is_leader") == 1, IsLearner: gauge("etcd_server_is_learner") == 1,
		HasLeader: gauge("etcd_server_has_leader") == 1,
		Size:      gauge("etcd_mvcc_db_total_size_in_bytes"), Quota: gauge("etcd_server_quota_backend_bytes"),
		SizeInUse: gauge("etcd_mvcc_db_total_size_in_use_in_bytes"),
	}
	if !isComplete {
		return Metrics{}, errors.New("the port does not serve etcd's metrics")
	}
	m.Version = version[1]
	return m, nil
}

// parseHealth returns the alarm that a response of /health names, or "".
func parseHealth(body []byte) (alarm string, isKnown bool) {
	var response struct{ Health, Reason string }
	if json.Unmarshal(body, &response) != nil {
		return "", false
	}
	if alarm, hasAlarm := strings.CutPrefix(response.Reason, "ALARM "); hasAlarm {
		return alarm, true
	}
	return "", response.Health == "true"
}
