package barrier

import (
	"testing"
	"time"
)

func TestSlowChecksAlternate(t *testing.T) {
	t.Parallel()
	awaited := ProbeResult{slowCertCheck: true, extension: time.Second}
	idle := ProbeResult{slowCertCheck: true, reused: true}
	for _, tt := range []struct {
		name    string
		results []ProbeResult
		want    bool
	}{
		{"no peers", nil, false},
		{"one slow etcd is awaited, and another is idle", []ProbeResult{awaited, {}, idle}, true},
		{"both are dialled together", []ProbeResult{awaited, awaited}, false},
		{"both connections are reused", []ProbeResult{idle, idle}, false},
		{"the idle peer admits connections quickly", []ProbeResult{awaited, {reused: true}}, false},
		{"the awaited peer is only distant", []ProbeResult{{extension: time.Second}, idle}, false},
		{"the slow check ends within the round", []ProbeResult{{slowCertCheck: true}, idle}, false},
	} {
		if got := slowChecksAlternate(tt.results); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}
