package count

import (
	"strings"
	"testing"
)

func TestDNSHints(t *testing.T) {
	const size = 3
	for _, tt := range []struct {
		name    string
		records int
		pod     bool
		want    string
	}{
		{name: "too few on a host", records: 2, want: "add the missing records"},
		{name: "too few in a pod", records: 2, pod: true, want: "has 3 replicas"},
		{name: "too many on a host", records: 4, want: "remove the extra members"},
		{name: "too many in a pod", records: 4, pod: true, want: "remove the extra members"},
	} {
		if hints := DNSHints(tt.records, size, tt.pod); !strings.Contains(strings.Join(hints, "\n"), tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, hints, tt.want)
		}
	}
}
