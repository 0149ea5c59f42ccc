package ci

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// A wrong skip would let every stage pass without running its tests.
func TestWhatIsSkipped(t *testing.T) {
	runs := func(declare func(testing.TB, Stage)) (ran bool) {
		t.Run("declared", func(t *testing.T) {
			declare(t, Crash)
			ran = true
		})
		return ran
	}
	for _, stage := range []string{"", "crash", "slow"} {
		t.Setenv(Variable, stage)
		assert.Equal(t, stage == "crash", runs(OnlyIn), "OnlyIn in the stage %q", stage)
		assert.Equal(t, stage != "crash", runs(NotIn), "NotIn in the stage %q", stage)
	}
}
