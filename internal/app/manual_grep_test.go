package app

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

func TestManualGrepsForIgnoredRequest(t *testing.T) {
	pagetest.WantGrepMatch(t, "in place is ignored", requestIgnored)
}
