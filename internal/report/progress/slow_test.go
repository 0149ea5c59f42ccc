package progress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestShowIfSlowClearsOnlyItsOwnWait(t *testing.T) {
	withDisplay(t, true, func(t *testing.T, p *Display, out *output) {
		p.Show(Wait{For: "the cluster", Cause: "no leader"})
		time.Sleep(2 * time.Second)
		require.Contains(t, out.take(), "no leader")

		p.ShowIfSlow(t.Context(), "discovery")()
		assert.Empty(t, out.take(), "a quick call erases the caller's wait")

		end := p.ShowIfSlow(t.Context(), "discovery")
		time.Sleep(3 * time.Second)
		require.Contains(t, out.take(), "discovery")
		end()
		assert.Contains(t, out.take(), "\x1b[J")
	})
}
