package diagnosis

import (
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

func TestCutConnectionNamesTheCertificate(t *testing.T) {
	cut := barrier.ProbeResult{Cause: barrier.CauseConnectionCut, Detail: "it closed the connection"}
	for _, tt := range []struct {
		scheme        string
		autoTLS, want bool
	}{{"https", false, true}, {"https", true, false}, {"http", false, false}} {
		for _, contacted := range []bool{false, true} {
			f := newFacts(t, "a", "a", "b", "c")
			f.Etcd.PeerTLS.AutoTLS = tt.autoTLS
			f.sees(probes{"b": cut, "c": cut})
			for i := range f.View.Peers {
				peer := &f.View.Peers[i]
				peer.Member.PeerURLs = []string{tt.scheme + "://" + peer.Member.Name + ".example.org:2380"}
				peer.Contacted = contacted
			}
			refusal := f.Refusal(decision.Decide(f.input(true)))
			hint := refusal.Hints[0]
			if strings.Contains(refusal.Error(), "but it connects to this node") != contacted || !strings.Contains(hint, "firewall") {
				t.Errorf("%+v, contacted %t: %v", tt, contacted, refusal)
			}
			if got := strings.Contains(hint, "certificate") && strings.Contains(hint, "source address"); got != tt.want {
				t.Errorf("%+v, contacted %t: the first hint is %q", tt, contacted, hint)
			}
		}
	}
}
