package outputs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/keyhash"
	"github.com/etcdinit/etcdinit/internal/ops/backup"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/internal/start/forecast"
	"github.com/etcdinit/etcdinit/internal/testkit/golden"
)

func TestMetricNames(t *testing.T) {
	metrics := Metrics{Certificates: func() []etcdconf.Certificate { return []etcdconf.Certificate{{}} }}
	result := &agent.Result{Spans: []agent.Span{{}}, Forecast: new(forecast.Forecast)}
	text := string(metrics.encode(&Outcome{Result: result}))
	text += string(encodeSnapshotMetrics(&backup.Result{Restorable: backup.Yes, Comparison: keyhash.Comparison{Differ: true}}))
	require.Equal(t, declaredGauges(t), strings.Count(text, "# TYPE "), "the results in this test must yield every gauge")

	var names []string
	for _, metric := range regexp.MustCompile(`(?m)^(\w+)(.*)`).FindAllStringSubmatch(text, -1) {
		names = append(names, metric[1])
		for _, label := range regexp.MustCompile(`(\w+)="`).FindAllStringSubmatch(metric[2], -1) {
			names = append(names, metric[1]+"{"+label[1]+"}")
		}
	}
	golden.CompareSet(t, "testdata/metrics.golden", names)
}

// declaredGauges counts the calls of gauges.add in the package's source.
func declaredGauges(t *testing.T) (count int) {
	t.Helper()
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	for _, file := range files {
		if !strings.HasSuffix(file, "_test.go") {
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			count += strings.Count(string(source), ".add(")
		}
	}
	return count
}
