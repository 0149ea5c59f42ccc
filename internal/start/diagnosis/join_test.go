package diagnosis

import (
	"errors"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/join"
)

// joiningFacts are those of node a, whose disk is lost in a running cluster of three.
func joiningFacts(t *testing.T, cause join.Cause) *Facts {
	t.Helper()
	f := newFacts(t, "a", "a", "b", "c")
	cause.Member, cause.Sender, cause.Version = f.Plan.Members[1], f.Plan.Self, "3.6.0"
	f.EtcdVersion = "3.5.9"
	f.Join = join.Status{
		Cause: cause, List: etcdclient.List{ClusterID: 9, Members: f.Plan.Members}, OwnMember: f.Plan.Self, Endpoints: []string{"http://b:2379"},
	}
	return f
}

// TestEveryJoinCause checks that each cause has a short first line of its own, also in the wait.
func TestEveryJoinCause(t *testing.T) {
	out, seen := decision.Outcome{Rule: decision.RuleOthersUnhealthy, Status: exit.Disagree}, make(map[string]bool)
	for kind := join.RequestFailed; kind <= join.EtcdTooNew; kind++ {
		f := joiningFacts(t, join.Cause{Kind: kind, Err: errors.New("timeout"), Status: etcdclient.Status{Errors: []string{"no leader"}}})
		e := f.Refusal(out)
		if e.Msg == "" || len(e.Msg) > 100 || seen[e.Msg] || !strings.Contains(f.Wait(out).Cause, e.Msg) {
			t.Errorf("kind %d: %q, and the wait shows %q", kind, e.Msg, f.Wait(out).Cause)
		}
		seen[e.Msg] = true
	}
}

// TestReplacementUnderAlarm checks that the wait and the refusal name the command that ends the alarm.
func TestReplacementUnderAlarm(t *testing.T) {
	f := joiningFacts(t, join.Cause{Kind: join.VoterAlarm, Status: etcdclient.Status{
		Errors: []string{"memberID:7 alarm:NOSPACE"}, Alarms: []etcdclient.Alarm{{Kind: etcdclient.NoSpace, Member: 7}},
	}})
	out := decision.Outcome{Rule: decision.RuleOthersUnhealthy, Status: exit.Disagree}
	for _, text := range []string{f.Wait(out).Cause, exit.Describe(f.Refusal(out)).Text()} {
		if !strings.Contains(text, "NOSPACE alarm") || !strings.Contains(text, "defrag --compact") || strings.Contains(text, "memberID") {
			t.Errorf("got %q, want the NOSPACE alarm and defrag --compact, without etcd's memberID", text)
		}
	}
}

// TestRefusalAfterRemoval checks that a run that gives up reports the voter that it has removed.
func TestRefusalAfterRemoval(t *testing.T) {
	f := joiningFacts(t, join.Cause{Kind: join.RequestFailed, Err: &etcdclient.Error{Reason: etcdclient.Unhealthy, Err: errors.New("down")}})
	f.Join.RemovedVoterID, f.Join.OtherLostVoters = 0xabc, []etcdclient.Member{{Name: "c"}}
	text := f.Refusal(decision.Outcome{Rule: decision.RuleRetryable, Status: exit.Disagree}).Error()
	if !strings.Contains(text, "member abc") || !strings.Contains(text, "start c with --if-running=replace") {
		t.Errorf("got %q, want the removed member abc and a hint to replace c", text)
	}
}

// A typed version may have been forgotten at an upgrade, so installing another etcd may not help.
func TestVersionMismatchNamesATypedFlag(t *testing.T) {
	for _, kind := range []join.Kind{join.EtcdTooOld, join.LastOfMinor} {
		for _, typed := range []bool{false, true} {
			f := joiningFacts(t, join.Cause{Kind: kind})
			f.VersionTyped = typed
			if text := f.versionMismatch().Text(); strings.Contains(text, "--etcd-version") != typed {
				t.Errorf("typed is %t: %s", typed, text)
			}
		}
	}
}
