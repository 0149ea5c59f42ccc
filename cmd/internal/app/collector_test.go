package app

import (
	"runtime/debug"
	"testing"
)

// TestCollector: only a large cluster is collected early, and GOGC is obeyed.
func TestCollector(t *testing.T) {
	const users = 123
	defer debug.SetGCPercent(debug.SetGCPercent(users))
	for _, tt := range []struct {
		environ       []string
		members, want int
	}{{nil, 9, rarely}, {nil, 10, early}, {[]string{"GOGC=123"}, 64, users}} {
		a := &app{IO: IO{Environ: tt.environ}}
		a.collect(rarely)
		a.meeting(tt.members)
		if got := debug.SetGCPercent(users); got != tt.want {
			t.Errorf("%d members, %v: GOGC is %d, want %d", tt.members, tt.environ, got, tt.want)
		}
	}
}
