package forecast

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

func TestManualGrepsForForecast(t *testing.T) {
	members := named("abc")
	node := Node{Stored: members, Configured: members, Self: members[0], Entry: members[0]}
	pagetest.WantGrepMatch(t, "if all disks are lost", For(node).Message)
}
