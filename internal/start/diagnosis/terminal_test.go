package diagnosis

import (
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
)

// onTerminal returns what a terminal of 80 by 24 shows of a wait.
func onTerminal(t *testing.T, w progress.Wait) string {
	t.Helper()
	const width, height = 80, 24
	w.Left = 9*time.Minute + 57*time.Second
	lines := progress.Screen{Width: width, Height: height}.Lines(w, time.Minute)
	rows := 0
	for _, line := range lines {
		rows += (utf8.RuneCountInString(line) + width - 1) / width
	}
	assert.LessOrEqual(t, rows, height)
	return strings.Join(lines, "\n")
}

// wantWholeOnTerminal checks that a terminal shows the cause, the hints and the commands. With more evidence
// than fits, it must still show the cause and the first hint.
func wantWholeOnTerminal(t *testing.T, w progress.Wait) {
	t.Helper()
	shown := onTerminal(t, w)
	if w.Why.Body() == "" {
		assert.Contains(t, shown, w.Cause)
		return
	}
	for line := range strings.SplitSeq(w.Why.Text(), "\n") {
		if !slices.Contains(w.LastResort, strings.TrimPrefix(line, "hint: ")) {
			assert.Contains(t, shown, line)
		}
	}
	w.Why.Details = slices.Concat(w.Why.Details, slices.Repeat([]string{"more evidence"}, 30))
	shown = onTerminal(t, w)
	assert.Contains(t, shown, w.Why.Msg)
	assert.Contains(t, shown, w.Why.Advice())
}

// TestBarrierSituationsOnTerminal takes the errors after the timeout, which have all that their waits have.
func TestBarrierSituationsOnTerminal(t *testing.T) {
	for _, s := range slices.Concat(barrierSituations(), runningSituations()) {
		t.Run(s.name, func(t *testing.T) {
			why := exit.Describe(s.refusal(newFacts(t, "a", "a", "b", "c")))
			shown := onTerminal(t, progress.Wait{For: "the other members"}.Because(why))
			assert.Contains(t, shown, why.Msg)
			assert.Contains(t, shown, why.Advice())
		})
	}
}
