package agent

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestRepeatedStepsDoNotGrowTheTimeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var j journal
		for range 1000 {
			j.endSpan("inspect", time.Now().Add(-time.Millisecond))
			j.endSpan("consult", time.Now().Add(-2*time.Millisecond))
		}
		assert.Len(t, j.spans, 2*maxSpansOfStep)
		sums := map[string]float64{}
		for _, s := range j.spans {
			sums[s.Step] += s.Ms
		}
		assert.Equal(t, map[string]float64{"inspect": 1000, "consult": 2000}, sums)
	})
}
