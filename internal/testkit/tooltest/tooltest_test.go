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

func TestMissingToolFailsOnlyInCI(t *testing.T) {
	t.Setenv("ETCDINIT_E2E", "")
	for ci, want := range map[string]string{"": "is skipped", "true": "fails"} {
		t.Setenv("CI", ci)
		installed, pinned := &outcome{TB: t}, &outcome{TB: t}
		Installed(installed, "no-such-program")
		Pinned(pinned, "../../..", "no-such-tool/program")
		if installed.first != want || pinned.first != want {
			t.Errorf("CI=%s: the test %s and %s, want that it %s", ci, installed.first, pinned.first, want)
		}
	}
}
