package inspect

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const leadersMetrics = `# HELP etcd_mvcc_db_total_size_in_bytes Total size of the underlying database physically allocated in bytes.
# TYPE etcd_mvcc_db_total_size_in_bytes gauge
etcd_mvcc_db_total_size_in_bytes 20480
etcd_mvcc_db_total_size_in_use_in_bytes 16384
etcd_server_has_leader 1
etcd_server_is_leader 1
etcd_server_is_learner 0
etcd_server_quota_backend_bytes 2.147483648e+09
etcd_server_version{server_version="3.6.18"} 1
`

func TestParseMetrics(t *testing.T) {
	t.Parallel()
	m, err := parseMetrics(leadersMetrics)
	require.NoError(t, err)
	assert.Equal(t, Metrics{Version: "3.6.18", IsLeader: true, HasLeader: true, Size: 20480, SizeInUse: 16384, Quota: 2 << 30}, m)

	for name, text := range map[string]string{
		"another program":       "<html>",
		"a missing gauge":       strings.Replace(leadersMetrics, "etcd_server_has_leader 1\n", "", 1),
		"a terminal's controls": strings.Replace(leadersMetrics, "3.6.18", "\x1b[2J", 1),
	} {
		_, err := parseMetrics(text)
		assert.ErrorContains(t, err, "does not serve etcd's metrics", name)
	}
}

func TestQuotaIsFull(t *testing.T) {
	t.Parallel()
	const healthy = `{"health":"true","reason":""}`
	for name, test := range map[string]struct {
		health              string
		size, quota         int64
		isFull, knowsAlarms bool
	}{
		"healthy":                {health: healthy, size: 9, quota: 10, knowsAlarms: true},
		"no quota":               {health: healthy, size: 9, quota: -1, knowsAlarms: true},
		"a lowered quota":        {health: healthy, size: 11, quota: 10, isFull: true, knowsAlarms: true},
		"an alarm that remains":  {health: `{"health":"false","reason":"ALARM NOSPACE"}`, size: 1, quota: 10, isFull: true, knowsAlarms: true},
		"unhealthy, in etcd 3.4": {health: `{"health":"false"}`, size: 9, quota: 10},
		"no answer":              {size: 9, quota: 10},
	} {
		m := Metrics{Size: test.size, Quota: test.quota}
		m.alarm, m.KnowsAlarms = parseHealth([]byte(test.health))
		assert.Equal(t, test.isFull, m.IsQuotaFull(), name)
		assert.Equal(t, test.knowsAlarms, m.KnowsAlarms, name)
	}
}
