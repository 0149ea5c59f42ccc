//go:build e2e

package e2e

import (
	"io"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// An alert whose metric is missing never fires, and nothing reports that.
func TestEtcdServesTheMetricsOfTheAlerts(t *testing.T) {
	t.Parallel()
	rules, err := os.ReadFile("../deploy/monitoring/etcdinit.rules.yaml")
	require.NoError(t, err)
	names := regexp.MustCompile(`\betcd_\w+`).FindAllString(regexp.MustCompile(`(?m)^ *#.*`).ReplaceAllString(string(rules), ""), -1)
	require.NotEmpty(t, names)
	for _, version := range minors(lab.Versions()...) {
		t.Run(version, func(t *testing.T) {
			c := newBarrierCluster(t, shape{size: 1, extra: "listen-metrics-urls: http://127.0.0.1:2381\nenable-grpc-gateway: true\n"})
			c.boot(version)
			c.hosts[0].Put("key", "value")
			raiseCorruptAlarm(t, c.hosts[0])
			require.NotZero(t, c.hosts[0].TryEtcdctl("put", "key", "refused").Status)
			resp, err := c.hosts[0].HTTP(nil).Get("http://127.0.0.1:2381/metrics")
			require.NoError(t, err)
			defer resp.Body.Close()
			page, err := io.ReadAll(resp.Body)
			require.NoError(t, err)
			assert.Regexp(t, `(?m)^grpc_server_handled_total\{grpc_code="DataLoss".*grpc_service="etcdserverpb.KV".*\} [1-9]`, string(page))
			for _, name := range names {
				// The rules match these metrics with each other, so they must have no labels of their own.
				sample := regexp.MustCompile(`(?m)^` + name + ` (\S+)$`).FindSubmatch(page)
				require.NotNil(t, sample, name)
				if name != "etcd_server_is_learner" {
					assert.NotEqual(t, "0", string(sample[1]), name)
				}
			}
		})
	}
}
