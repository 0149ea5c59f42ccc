package etcdclient

import (
	"bytes"
	"context"
	"fmt"
	"io"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"go.etcd.io/etcd/client/pkg/v3/types"
)

// samples contains the metrics of one member, by name.
type samples map[string]*dto.MetricFamily

// samplesOf reads the metrics of one member. It fails if the endpoint leads to another member, as
// it may behind a load balancer.
func (c *Client) samplesOf(ctx context.Context, endpoint string, id types.ID) (found samples, err error) {
	err = c.metrics(ctx, endpoint, func(r io.Reader) error {
		page, err := io.ReadAll(r)
		if err != nil {
			return err
		}
		if !isPageOf(page, id) {
			return fmt.Errorf("they are not those of member %s", id)
		}
		parser := expfmt.NewTextParser(model.UTF8Validation)
		found, err = parser.TextToMetricFamilies(bytes.NewReader(page))
		return err
	})
	return found, err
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
			total += sample.GetCounter().GetValue() + sample.GetGauge().GetValue() + sample.GetUntyped().GetValue()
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
	ctx, cancel := context.WithTimeout(ctx, DialTime)
	defer cancel()
	found, err := c.samplesOf(ctx, endpoint, s.MemberID)
	if err != nil {
		return s.Applied
	}
	applied := uint64(found.sum("etcd_server_proposals_applied_total", nil))
	return max(s.Applied, min(applied, s.Committed)) // the metrics are newer than the rest of the status
}
