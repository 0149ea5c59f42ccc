package recovery

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
	"github.com/etcdinit/etcdinit/seed"
)

func TestManualGrepsForRestoredInPlace(t *testing.T) {
	content := &seed.Content{Source: "/backup/good.db", Rebirth: &seed.Rebirth{}}
	message := restoredInPlaceMessage(&seed.State{Record: &seed.Record{Restored: content}})
	pagetest.WantGrepMatch(t, "in place, as the new cluster", message)
	pagetest.WantGrepMatch(t, "ready to restore|in place", message)
}
