package panics

import (
	"errors"
	"io"
	"strings"
	"testing"
)

func crash() int { panic("broken") }

func TestPanicReachesTheCaller(t *testing.T) {
	for name, f := range map[string]func(){
		"directly": func() { crash() },
		"through a channel": func() {
			results := make(chan Result[int])
			go func() { results <- Try(crash) }()
			(<-results).Get()
		},
		"through a group": func() {
			var g Group
			g.Go(func() {})
			g.Go(func() { crash() })
			g.Wait()
		},
	} {
		err := Catch(func() error {
			f()
			return nil
		})
		if e, ok := errors.AsType[*Error](err); !ok || e.Value != "broken" || !strings.Contains(e.Stack, "panics.crash") {
			t.Errorf("%s: got %#v, want the panic \"broken\" with the stack of crash", name, err)
		}
	}
}

func TestValuesPass(t *testing.T) {
	if got := Try(func() int { return 7 }).Get(); got != 7 {
		t.Errorf("Get returns %d", got)
	}
	if err := Catch(func() error { return io.EOF }); !errors.Is(err, io.EOF) {
		t.Errorf("Catch returns %v", err)
	}
}
