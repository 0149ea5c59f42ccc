package outputs

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/atomicfile"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/internal/start/forecast"
)

// Metrics is the --metrics-file of init and exec, which node_exporter's textfile collector reads. It is
// written when a run starts and when it ends. The zero value writes nothing.
type Metrics struct {
	Path        string
	Version     string // the version of etcdinit
	EtcdVersion string // the version of the etcd packages that write the seed
	Log         *zap.Logger

	// Certificates is nil until the configuration has been read.
	Certificates func() []etcdconf.Certificate
	// Result is nil unless the run has succeeded.
	Result *agent.Result

	start time.Time
}

// Start records that a run has started.
func (m *Metrics) Start() {
	m.start = time.Now()
	m.write(nil)
	warnOfSuffix(m.Path, m.Log)
}

// End records how the run ended.
func (m *Metrics) End(status exit.Status, reason exit.Reason) {
	m.write(&Outcome{Status: status, Reason: reason, Result: m.Result})
}

func (m *Metrics) write(o *Outcome) {
	if m.Path != "" {
		writeMetrics(m.Path, m.encode(o), m.Log)
	}
}

// writeMetrics only warns of an error, because a monitoring problem must not keep etcd from starting.
func writeMetrics(path string, data []byte, log *zap.Logger) {
	if err := atomicfile.Write(path, data, 0o644); err != nil {
		log.Warn("cannot write the metrics (--metrics-file)", zap.Error(err))
	}
}

func warnOfSuffix(path string, log *zap.Logger) {
	if path != "" && !strings.HasSuffix(path, ".prom") {
		log.Warn("--metrics-file " + path + ": node_exporter reads only files whose names end in .prom")
	}
}

// encode writes Prometheus' text format. While a run is in progress, o is nil.
func (m *Metrics) encode(o *Outcome) []byte {
	g := gauges{prefix: "etcdinit_"}
	g.add("info", "The versions of etcdinit and of the etcd packages that write the seed.",
		sample(1, "version", m.Version, "etcd", m.EtcdVersion))
	g.add("running", "1 from the start of a run to its end.", sample(oneIf(o == nil)))
	g.add("start_time_seconds", "When the last run started, in Unix time.", sample(seconds(m.start)))
	if o == nil {
		return g.Bytes()
	}
	g.add("end_time_seconds", "When the last run ended, in Unix time.", sample(seconds(time.Now())))
	g.add("exit_status", "The exit status of the last run: 0 done, 30 to 34 retry, 20 and 40 to 45 a human must act.",
		sample(float64(o.Status), "reason", string(o.Reason)))
	if m.Certificates != nil {
		var ends []*dto.Metric
		for _, c := range m.Certificates() {
			ends = append(ends, sample(seconds(c.NotAfter), "file", c.File))
		}
		g.add("certificate_expiry_time_seconds", "When each certificate that the last run read expires, in Unix time.", ends...)
	}
	if r := o.Result; r != nil {
		g.add("member", "What the last run did with the data directory, and its member.",
			sample(1, "action", string(r.Action), "name", r.Name, "member_id", r.MemberID, "cluster_id", r.ClusterID))
		sums := map[string]float64{}
		for _, s := range r.Spans {
			sums[s.Step] += s.Ms / 1000
		}
		var steps []*dto.Metric
		for _, step := range slices.Sorted(maps.Keys(sums)) {
			steps = append(steps, sample(sums[step], "step", step))
		}
		g.add("step_seconds", "How long each step of the last run took.", steps...)
		if r.Forecast != nil {
			var risks []*dto.Metric
			for _, risk := range forecast.Risks() {
				found := slices.Contains(r.Forecast.Risks, risk)
				risks = append(risks, sample(oneIf(found), "risk", string(risk)))
			}
			g.add("forecast_risk", "1 if the last restart found settings that would make the loss of a disk worse.", risks...)
		}
	}
	return g.Bytes()
}

// gauges is a file in Prometheus' text format.
type gauges struct {
	bytes.Buffer
	prefix string // the beginning of every gauge's name
}

// add writes a gauge, unless it has no samples.
func (g *gauges) add(name, help string, samples ...*dto.Metric) {
	family := &dto.MetricFamily{Name: new(g.prefix + name), Help: &help, Type: dto.MetricType_GAUGE.Enum(), Metric: samples}
	// The call fails only without samples, and then writes nothing.
	_, _ = expfmt.MetricFamilyToText(g, family)
}

// sample is one value of a gauge. labels are pairs of a name and a value.
func sample(value float64, labels ...string) *dto.Metric {
	m := &dto.Metric{Gauge: &dto.Gauge{Value: &value}}
	for pair := range slices.Chunk(labels, 2) {
		m.Label = append(m.Label, &dto.LabelPair{Name: &pair[0], Value: &pair[1]})
	}
	return m
}

// seconds is a Unix time, to the millisecond.
func seconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
