package progress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestLongWaitOfAStartMentionsTheRestart(t *testing.T) {
	for name, live := range map[string]bool{"log": false, "terminal": true} {
		t.Run(name, func(t *testing.T) {
			withDisplay(t, live, func(t *testing.T, p *Display, out *output) {
				p.LogLongWaits()
				p.Show(Wait{For: "2 of 3 peers"})
				time.Sleep(remindAfter - tick)
				assert.NotContains(t, out.take(), restartNote)
				time.Sleep(tick)
				assert.Contains(t, out.take(), restartNote)
			})
		})
	}
}

func TestLongWaitOfACommandMentionsNoRestart(t *testing.T) {
	withDisplay(t, false, func(t *testing.T, p *Display, out *output) {
		p.Show(Wait{For: "the snapshot"})
		time.Sleep(remindAfter)
		assert.NotContains(t, out.take(), restartNote)
	})
}
