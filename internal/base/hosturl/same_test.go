package hosturl

import (
	"strings"
	"testing"
)

func TestSame(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		same bool
	}{
		{"https://Node1.example.:2380", "https://node1.example:2380", true},
		{"http://[2001:DB8:0::1]:2380 http://a:1", "http://a:1 http://[2001:db8::1]:2380", true},
		{"https://a:2380", "http://a:2380", false},
		{"http://a:2380", "http://a:2381", false},
		{"http://a:1 http://b:1", "http://a:1", false},
		{"unix:///run/A", "unix:///run/a", false},
	} {
		if got := Same(strings.Fields(tt.a), strings.Fields(tt.b)); got != tt.same {
			t.Errorf("%s and %s: %t", tt.a, tt.b, got)
		}
	}
}
