package suggest

import "testing"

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
