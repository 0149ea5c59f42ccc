package tooltest

import "testing"

// outcome records how a test would have ended.
type outcome struct {
	testing.TB
	first string
}

func (o *outcome) end(how string) {
	if o.first == "" {
		o.first = how
	}
}

func (o *outcome) Fatalf(string, ...any) { o.end("fails") }
func (o *outcome) Skipf(string, ...any)  { o.end("is skipped") }

func TestMissingToolFailsOnlyIfRequired(t *testing.T) {
	t.Setenv("CI", "true")
	for value, want := range map[string]string{"": "is skipped", "required": "fails"} {
		t.Setenv("ETCDINIT_E2E", value)
		installed, pinned := &outcome{TB: t}, &outcome{TB: t}
		Installed(installed, "no-such-program")
		Pinned(pinned, "../../..", "no-such-tool/program")
		if installed.first != want || pinned.first != want {
			t.Errorf("ETCDINIT_E2E=%s: the test %s and %s, want that it %s", value, installed.first, pinned.first, want)
		}
	}
}
