package progress

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

func leaderlessWait() Wait {
	return Wait{For: "the cluster"}.Because(exit.Message{
		Msg: "no leader", Details: []string{exit.Detail("a", "down"), exit.Detail("b", "down"), exit.Detail("c", "down")},
		Hints: []string{"start a", "or run:"}, Commands: []string{"first", "second"},
	})
}

func TestLowScreenKeepsTheCauseAndTheFirstHint(t *testing.T) {
	const whole = "  no leader|  a  down|  b  down|  c  down|hint: start a|hint: or run:|  1. first|  2. second"
	for height, want := range map[int]string{
		0:  whole,
		10: whole,
		9:  "  no leader|  a  down|hint: start a|hint: or run:|  1. first|  2. second|" + shortenedNote,
		8:  "  no leader|  a  down|hint: start a|hint: or run:|" + shortenedNote,
		5:  "  no leader|  a  down|hint: start a",
	} {
		lines := Screen{80, height}.Lines(leaderlessWait(), 0)
		assert.Equal(t, want, strings.Join(lines[1:], "|"), "height %d", height)
	}
}

func TestWaitNeverScrolls(t *testing.T) {
	w := leaderlessWait()
	w.Why.Details[0] = strings.Repeat("ü", 5000)
	for _, s := range []Screen{{1, 1}, {5, 3}, {50, 8}, {80, 24}} {
		assert.LessOrEqual(t, s.rows(s.Lines(w, 0)...), s.Height, "%v", s)
	}
	assert.Contains(t, Screen{80, 24}.Lines(w, 0), "hint: start a")
}

func TestRedrawCountsWrappedRows(t *testing.T) {
	for width, up := range map[int]string{50: "\x1b[3A", 200: "\x1b[1A", 20: "\x1b[3A"} {
		withDisplay(t, true, func(t *testing.T, p *Display, out *output) {
			cause := strings.Repeat("x", 148)
			p.screen = Screen{50, 24}
			p.Show(Wait{For: "a", Cause: cause})
			assert.Contains(t, out.take(), cause)
			p.screen.Width = width
			p.Clear()
			assert.Equal(t, "\r"+up+"\x1b[J", out.take(), "after a resize to %d columns", width)
		})
	}
}

func TestLastResortIsOnlyInTheLogAndTheError(t *testing.T) {
	w := Wait{For: "c", LastResort: []string{"leave c out"}}.Because(exit.Message{Hints: []string{"start c", "leave c out"}})
	for _, live := range []bool{false, true} {
		withDisplay(t, live, func(t *testing.T, p *Display, out *output) {
			p.Show(w)
			time.Sleep(adviceAfter)
			shown := out.take()
			assert.Contains(t, shown, "start c")
			assert.Equal(t, !live, strings.Contains(shown, "leave c out"))
			p.Clear()
			assert.Equal(t, w.Why.Hints, p.Unfold(exit.Message{Details: []string{w.Cause}}).Hints)
			assert.Empty(t, p.Unfold(exit.Message{Details: []string{"another error"}}).Hints)
		})
	}
}
