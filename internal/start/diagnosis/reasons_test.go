package diagnosis

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/join"
)

func TestReasonsForAWrongVersion(t *testing.T) {
	for kind, want := range map[join.Kind]exit.Reason{
		join.NeedsVersion: "etcd-unknown", join.V2Keys: "v2-keys", join.EtcdTooNew: "etcd-too-new",
		join.EtcdTooOld: "etcd-too-old", join.LastOfMinor: "etcd-too-old",
	} {
		got := joiningFacts(t, join.Cause{Kind: kind}).Refusal(decision.Outcome{Rule: decision.RuleWrongVersion, Status: exit.Config})
		if got.Reason != want {
			t.Errorf("%q has the reason %q, want %q", got.Msg, got.Reason, want)
		}
	}
}
