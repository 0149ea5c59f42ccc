package etcdconf

import (
	"fmt"
	"strings"
	"testing"
)

// A member that only changes its own settings to https is cut off from its peers.
func TestHTTPSHintNamesTheUpdate(t *testing.T) {
	for _, key := range []string{"listen-peer-urls", "initial-advertise-peer-urls"} {
		_, err := Load("", []Flag{
			{Name: "data-dir", Value: t.TempDir()}, {Name: "peer-auto-tls", Value: "true"}, {Name: key, Value: "http://192.0.2.1:2380"},
		}, nil)
		if !strings.Contains(fmt.Sprint(err), "member update") {
			t.Errorf("%s: got %v, want a hint with member update", key, err)
		}
	}
}
