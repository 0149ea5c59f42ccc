package app

import "testing"

func TestParseSize(t *testing.T) {
	for text, want := range map[string]int64{"0": 0, "100MiB": 100 << 20, "100Mi": 100 << 20, "1.5GB": 1.5e9, "2 gb": 2e9, "4096": 4096} {
		if got, ok := parseSize(text); !ok || got != want {
			t.Errorf("%q is %d, %v", text, got, ok)
		}
	}
	for _, text := range []string{"", "-1", "MiB", "1,5GB", "10%", "9EiB", "1h"} {
		if got, ok := parseSize(text); ok {
			t.Errorf("%q is read as %d", text, got)
		}
	}
}
