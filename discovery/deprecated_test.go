package discovery_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/discovery"
)

func TestDeprecatedStrings(t *testing.T) {
	missing := errors.New("2 of 3 peers")
	for want, value := range map[string]fmt.Stringer{
		"retry":    discovery.Retry,
		"config":   discovery.Config,
		"unusable": discovery.Unusable,
		"not self": discovery.NotSelf,
		"plugin":   discovery.Plugin,
		"unknown":  discovery.Kind(0),

		"attempt 2: 3 peers, complete":                      discovery.Progress{Attempt: 2, Got: 3},
		"attempt 1: 2 of 3 peers, next try in 1s":           discovery.Progress{Attempt: 1, Err: missing, Next: time.Second},
		"attempt 1: 2 of 3 peers, next try in 0s, 20s left": discovery.Progress{Attempt: 1, Err: missing, Left: 20001 * time.Millisecond},
	} {
		if got := value.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestDeprecatedSchemes(t *testing.T) {
	got := discovery.Registry{"static": nil, "dns": nil, "srv": nil}.Schemes()
	if want := []string{"dns", "srv", "static"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
