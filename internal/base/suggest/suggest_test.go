package suggest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestClosest(t *testing.T) {
	names := []string{"name", "data-dir", "cors", "config-file", "initial-cluster-token", "-o"}
	for given, want := range map[string]string{
		"name": "name", "nam": "name", "names": "name", "anme": "name", "node": "", "corse": "cors",
		"DATA_DIR": "data-dir", "datadir": "data-dir", "base-dir": "", "conf-file": "", "confg-fil": "", "conifg-flie": "config-file",
		"initial-clustr-tokn": "initial-cluster-token", "initial-cluster-state": "", "o": "", "": "",
	} {
		if got := Closest(given, names); got != want {
			t.Errorf("%q: got %q, want %q", given, got, want)
		}
	}
}

func TestNearestReadsOnlyTheStartOfALongName(t *testing.T) {
	names := []string{"SIZE", "TIMEOUT"}
	assert.Equal(t, "TIMEOUT", Nearest("SZ_TIMEOUT", names))
	assert.Equal(t, "SIZE", Nearest("SIZE"+strings.Repeat("_", 100_000)+"TIMEOUT", names))
}

// Computing a distance allocates, so the allocations show how many were computed.
func TestClosestSkipsNamesOfAnotherLength(t *testing.T) {
	given := strings.Repeat("x", 1000)
	assert.Zero(t, testing.AllocsPerRun(1, func() { Closest(given, []string{"data-dir", "config-file"}) }))
}
