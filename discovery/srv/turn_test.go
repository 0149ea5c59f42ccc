package srv

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// A restart has 1.5 seconds for its whole lookup, so a name without an answer must not take them all.
func TestTurnLeavesTimeForOtherNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		assert.Equal(t, searchTime, turn(t.Context()))
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		assert.Equal(t, 500*time.Millisecond, turn(ctx))
	})
}
