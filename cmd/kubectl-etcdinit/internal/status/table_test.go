package status

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

func followerReading() reading {
	return reading{Version: "3.6.18", HasLeader: true, Size: 1023 << 20, SizeInUse: 1001 << 20, Quota: 1536 << 20}
}

func TestRowsFitWithWholeNames(t *testing.T) {
	t.Parallel()
	for _, nodeFormat := range []string{
		"worker-%d", "ip-10-123-123-12%d.eu-central-1.compute.internal", "gke-production-europe-west1-default-pool-1a2b3c4d-x9k%d",
	} {
		for length := 1; length <= 61; length++ { // A pod's name is a DNS label.
			var pods []podFacts
			for i := range 3 {
				name := fmt.Sprint(strings.Repeat("e", length), "-", i)
				pods = append(pods, podFacts{name: name, node: fmt.Sprintf(nodeFormat, i), description: "ready", state: podstate.Ready})
			}
			pods[2].description, pods[2].state = "the container etcd is not ready", podstate.Waiting
			table := formatTable(pods, []reading{followerReading(), {}, followerReading()})
			for line := range strings.SplitSeq(table, "\n") {
				assert.LessOrEqual(t, len(line), 100, line)
			}
			for _, p := range pods {
				assert.Regexp(t, `(?m)^`+p.name+`  (.|\n )* on `+p.node+`$`, table)
			}
		}
	}
}

func TestLongRowContinuesOnNextLine(t *testing.T) {
	t.Parallel()
	pods := []podFacts{
		{name: "etcd-0", node: "ip-10-123-123-123.eu-central-1.compute.internal", description: "ready", state: podstate.Ready},
		{name: "etcd-1", node: "b", description: "run kubectl logs etcd-1", state: podstate.Crashing},
		{name: "etcd-2", description: "the pod cannot be scheduled", state: podstate.Unschedulable},
	}
	assert.Equal(t, `etcd-0  ready  follower  etcd 3.6.18  database 1023 MiB of 1.5 GiB (66%)  1001 MiB in use
        on ip-10-123-123-123.eu-central-1.compute.internal
etcd-1  run kubectl logs etcd-1
        on b
etcd-2  the pod cannot be scheduled
`, formatTable(pods, []reading{followerReading(), {}, {}}))
}

func TestFormatSize(t *testing.T) {
	t.Parallel()
	for bytes, want := range map[int64]string{20 << 10: "20 KiB", 1 << 20: "1 MiB", 10239 << 10: "10 MiB", 8400 << 20: "8.2 GiB"} {
		assert.Equal(t, want, formatSize(bytes))
	}
}
