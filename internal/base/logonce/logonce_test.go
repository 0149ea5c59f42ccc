package logonce

import (
	"slices"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// TestLoggersWithFields covers a discovery source that adds fields to the logger that it was given.
func TestLoggersWithFields(t *testing.T) {
	inner, logged := observer.New(zap.InfoLevel)
	log := Wrap(zap.New(inner))
	for _, peer := range []string{"a", "b"} {
		child := log.With(zap.String("peer", peer))
		child.Warn("no address")
		child.Warn("no address")
	}
	var got []any
	for _, entry := range logged.All() {
		got = append(got, entry.ContextMap()["peer"])
	}
	if want := []any{"a", "b"}; !slices.Equal(got, want) {
		t.Errorf("got warnings about %v, want %v", got, want)
	}
}
