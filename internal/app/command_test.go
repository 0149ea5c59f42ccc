package app

import (
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// TestDefaultLogFormat checks that only init and exec report errors as JSON without a terminal.
func TestDefaultLogFormat(t *testing.T) {
	for line, wantJSON := range map[string]bool{
		"init --size=-1":          true,
		"init --no-such-flag":     true,
		"exec":                    true,
		"snapshot init":           false,
		"snapshot init --no-such": false,
		"completion exec":         false,
	} {
		var stdout, stderr strings.Builder
		status := Run(t.Context(), strings.Fields("etcdinit "+line), IO{Out: &stdout, Err: &stderr})
		if status != exit.Config || strings.HasPrefix(stderr.String(), "{") != wantJSON {
			t.Errorf("%s: status %d, want JSON %t:\n%s", line, status, wantJSON, &stderr)
		}
	}
}
