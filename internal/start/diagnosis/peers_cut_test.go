package diagnosis

import (
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

func TestCutConnectionNamesTheCertificate(t *testing.T) {
	cut := barrier.ProbeResult{Cause: barrier.CauseConnectionCut, Detail: "it closed the connection"}
	for scheme, want := range map[string]bool{"https": true, "http": false} {
		for _, contacted := range []bool{false, true} {
			f := newFacts(t, "a", "a", "b", "c")
			f.sees(probes{"b": cut, "c": cut})
			for i := range f.View.Peers {
				peer := &f.View.Peers[i]
				peer.Member.PeerURLs = []string{scheme + "://" + peer.Member.Name + ".example.org:2380"}
				peer.Contacted = contacted
			}
			hint := f.Refusal(decision.Decide(f.input(true))).Hints[0]
			if got := strings.Contains(hint, "certificate") && strings.Contains(hint, "source address"); got != want {
				t.Errorf("%s, contacted %t: the first hint is %q", scheme, contacted, hint)
			}
		}
	}
}
