package app

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/ops/removal"
)

// The command cannot know the removed node's --if-running or discovery source, so it must promise neither outcome.
func TestHintAfterAClearedAlarm(t *testing.T) {
	t.Parallel()
	text := removalText(&removal.Result{AlarmCleared: true}, true /* complete */)

	assert.Contains(t, text, "either rejoins, or prints the commands to run")
	assert.NotContains(t, text, "refuses")
}

func TestHintToSaveFollowsOnlyARepair(t *testing.T) {
	t.Parallel()
	const hint = "save a new snapshot"
	assert.Contains(t, removalText(&removal.Result{Differed: true}, true /* complete */), hint)
	assert.NotContains(t, removalText(&removal.Result{Differed: true}, false /* complete */), hint)
	assert.NotContains(t, removalText(&removal.Result{Differed: true, DryRun: true}, true /* complete */), hint)
	assert.NotContains(t, removalText(&removal.Result{}, true /* complete */), hint)
}

func TestRemovalTextNamesARemainingAlarm(t *testing.T) {
	t.Parallel()
	const hint = "run etcdinit defrag --compact"
	assert.Contains(t, removalText(&removal.Result{Full: true}, true /* complete */), hint)
	assert.NotContains(t, removalText(&removal.Result{Differed: true}, true /* complete */), hint)
}
