package agent

import (
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// TestWarningsOnce: the packages that an agent calls again and again log each warning once.
func TestWarningsOnce(t *testing.T) {
	core, logged := observer.New(zap.InfoLevel)
	log := newAgent(Config{Log: zap.New(core)}).finder().Log
	for range 3 {
		log.Warn("an alias", zap.String("peer", "a"))
		log.Warn("an alias", zap.String("peer", "b"))
		log.Info("asking")
	}
	if warnings, others := logged.FilterMessage("an alias").Len(), logged.FilterMessage("asking").Len(); warnings != 2 || others != 3 {
		t.Errorf("%d warnings and %d other lines, want 2 and 3", warnings, others)
	}
}
