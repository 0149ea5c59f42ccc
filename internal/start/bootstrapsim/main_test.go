package bootstrapsim

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // the simulation keeps little and allocates much
	m.Run()
}
