package etcdclient

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/base/dial"
)

// samples contains the metrics of one member, by name.
type samples map[string]*dto.MetricFamily

var errNotEtcdMetrics = errors.New("these are not the metrics of an etcd")

// parseSamples reads a page in Prometheus' text format.
func parseSamples(page []byte) (samples, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	found, err := parser.TextToMetricFamilies(bytes.NewReader(page))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNotEtcdMetrics, err)
	}
	return found, nil
}

// samplesOf reads the metrics of one member. It fails if the endpoint leads to another member, as
// it may behind a load balancer.
func (c *Client) samplesOf(ctx context.Context, endpoint string, id types.ID) (samples, error) {
	found, err := c.metrics(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	if !found.belongTo(id) {
		return nil, metricsError(endpoint, fmt.Errorf("they are not those of member %s", id))
	}
	return found, nil
}

// belongTo reports whether the metrics are from this member.
func (s samples) belongTo(id types.ID) bool {
	return s.sum("etcd_server_id", map[string]string{"server_id": id.String()}) == 1
}

// value returns a metric without labels. Integers are exact up to 2^53.
func (s samples) value(name string) (value float64, found bool) {
	return s.sum(name, nil), s[name] != nil
}

// byMember returns the values of a metric by the member ID in one of its labels. It leaves out the
// ID 0, which etcd uses for an unknown sender, and for itself before it has loaded its ID.
func (s samples) byMember(name, label string) (map[types.ID]float64, error) {
	values := make(map[types.ID]float64)
	for _, sample := range s[name].GetMetric() {
		id, err := types.IDFromString(labelOf(sample, label))
		if err != nil {
			return nil, fmt.Errorf("%s has no member ID in its label %s: %w", name, label, err)
		}
		if id != 0 && labelOf(sample, "Local") != "0" {
			values[id] = valueOf(sample)
		}
	}
	return values, nil
}

// labelOf returns the value of a label, or "" if the sample does not have it.
func labelOf(sample *dto.Metric, name string) string {
	for _, label := range sample.GetLabel() {
		if label.GetName() == name {
			return label.GetValue()
		}
	}
	return ""
}

// valueOf returns the value of a counter or gauge, or the number of observations in a histogram.
func valueOf(sample *dto.Metric) float64 {
	if histogram := sample.GetHistogram(); histogram != nil {
		return float64(histogram.GetSampleCount())
	}
	return sample.GetCounter().GetValue() + sample.GetGauge().GetValue() + sample.GetUntyped().GetValue()
}

// sum adds up the samples of a counter or gauge that have all of the given labels.
func (s samples) sum(name string, labels map[string]string) float64 {
	total := 0.0
	for _, sample := range s[name].GetMetric() {
		matching := 0
		for _, label := range sample.GetLabel() {
			if value, wanted := labels[label.GetName()]; wanted && value == label.GetValue() {
				matching++
			}
		}
		if matching == len(labels) {
			total += valueOf(sample)
		}
	}
	return total
}

// appliedIndex returns the last entry that a member has applied. After installing the leader's
// snapshot, etcd reports the old index in its status until it applies another entry, which may never
// come in a quiet cluster. Its metrics have the right index, so they are read if the member seems to
// be far behind its own log.
func (c *Client) appliedIndex(ctx context.Context, endpoint string, s Status) uint64 {
	if s.Applied+MaxLag >= s.Committed {
		return s.Applied
	}
	ctx, cancel := dial.WithTimeout(ctx, DialTime)
	defer cancel()
	found, err := c.samplesOf(ctx, endpoint, s.MemberID)
	if err != nil {
		return s.Applied
	}
	applied := uint64(found.sum("etcd_server_proposals_applied_total", nil))
	return max(s.Applied, min(applied, s.Committed)) // the metrics are newer than the rest of the status
}
