package app

import (
	"io"
	"testing"
)

// TestLogLevels: no level silences an error.
func TestLogLevels(t *testing.T) {
	for level, ok := range map[string]bool{"debug": true, "info": true, "warn": true, "error": true, "dpanic": false, "panic": false, "fatal": false, "loud": false, "": true} {
		if _, err := newLogger(level, "json", io.Discard); (err == nil) != ok {
			t.Errorf("level %q: %v", level, err)
		}
	}
}
