package upgrade

import (
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/seed"
)

func TestCheck(t *testing.T) {
	for _, tc := range []struct {
		name, etcd, cluster, storage, target string
		next, learner, restored              bool
		reason, says                         string
	}{
		{name: "unknown etcd", cluster: "3.6.0", storage: "3.6.0"},
		{name: "before the first election", etcd: "3.7.3"},
		{name: "before the members have compared versions", etcd: "3.7.3", cluster: "3.0.0"},
		{name: "same minor", etcd: "3.6.16", cluster: "3.6.0", storage: "3.6.0"},
		{name: "next minor", etcd: "3.6.16", cluster: "3.5.0"},
		{name: "a pre-release of the next minor", etcd: "3.8.0-alpha.0", cluster: "3.7.0", storage: "3.7.0"},
		{name: "a learner in the middle of the log", etcd: "3.7.3", cluster: "3.5.0", learner: true},
		{name: "3.5 on a restored snapshot of 3.6", etcd: "3.5.35", cluster: "3.5.0", storage: "3.6.0"},
		{name: "one skipped", etcd: "3.6.16", cluster: "3.4.0", reason: "etcd-too-new", says: "to 3.5, then to 3.6"},
		{name: "two skipped", etcd: "v3.7", cluster: "3.4.0", reason: "etcd-too-new", says: "to 3.5, then to 3.6, then to 3.7.4 or later"},
		{name: "lowered", etcd: "3.5.35", cluster: "3.6.0", storage: "3.6.0", reason: "etcd-too-old", says: "downgrade enable 3.5"},
		{name: "just restored for 3.5", etcd: "3.5.35", cluster: "3.6.0", storage: "3.6.0", restored: true},
		{name: "just restored for 3.4", etcd: "3.4.37", cluster: "3.5.0", restored: true},
		{name: "just restored for 3.6", etcd: "3.6.16", cluster: "3.7.0", storage: "3.7.0", restored: true, reason: "etcd-too-old"},
		{name: "downgrade", etcd: "3.5.35", cluster: "3.5.0", target: "3.5.0"},
		{name: "downgrade, cluster version not yet stored", etcd: "3.5.35", cluster: "3.6.0", target: "3.5.0"},
		{
			name: "downgrade, schema not yet migrated", etcd: "3.6.16", cluster: "3.6.0", storage: "3.7.0", target: "3.6.0",
			reason: "etcd-too-old", says: "storage version 3.6",
		},
		{name: "below the target", etcd: "3.5.35", cluster: "3.6.0", storage: "3.6.0", target: "3.6.0", reason: "etcd-too-old", says: "3.6"},
		{name: "3.4 on 3.5", etcd: "3.4.37", cluster: "3.5.0", reason: "etcd-too-old", says: "next-cluster-version-compatible"},
		{name: "3.4 on 3.5, allowed", etcd: "3.4.37", cluster: "3.5.0", next: true},
		{name: "3.4 on 3.6", etcd: "3.4.37", cluster: "3.6.0", next: true, reason: "etcd-too-old", says: "one minor at a time"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			state := &seed.State{ClusterVersion: tc.cluster, StorageVersion: tc.storage, DowngradeTarget: tc.target, JustRestored: tc.restored}
			state.Self = &seed.Member{IsLearner: tc.learner}
			_, err := Check(Etcd{Version: tc.etcd, NextCompatible: tc.next}, state)
			if got := string(exit.ReasonOf(err)); got != tc.reason {
				t.Fatalf("reason = %q (%v), want %q", got, err, tc.reason)
			}
			if err != nil && (exit.Of(err) != exit.Config || !strings.Contains(err.Error(), tc.says)) {
				t.Errorf("got status %d and %q, want 20 and %q", exit.Of(err), err, tc.says)
			}

			warnings, err := Check(Etcd{Version: tc.etcd, VersionTyped: true, NextCompatible: tc.next}, state)
			wantReason, wantWarnings := tc.reason, 0
			if tc.reason == "etcd-too-old" {
				wantReason, wantWarnings = "", 1
			}
			if string(exit.ReasonOf(err)) != wantReason || len(warnings) != wantWarnings {
				t.Errorf("a typed version gives %v and %v, want the reason %q and %d warnings", err, warnings, wantReason, wantWarnings)
			}
		})
	}
}

func TestRefusalsNameATypedFlag(t *testing.T) {
	state := &seed.State{ClusterVersion: "3.4.0"}
	for _, typed := range []bool{false, true} {
		e := Etcd{Version: "3.6.16", VersionTyped: typed}
		_, skip := Check(e, state)
		for _, err := range []error{skip, v2Keys(e, state)} {
			if err == nil || strings.Contains(exit.Describe(err).Hints[0], "--etcd-version") != typed {
				t.Errorf("typed is %t: %v", typed, err)
			}
		}
	}
}

func TestUntestedWarning(t *testing.T) {
	newest := etcdversion.OfMinor(etcdversion.NewestMinor).String()
	next := etcdversion.OfMinor(etcdversion.NewestMinor + 1).String()
	for version, want := range map[string]bool{"": false, "3.6.9": false, newest + ".0": false, next + ".0-alpha.0": true, "3.100.1": true} {
		if _, got := UntestedWarning(version); got != want {
			t.Errorf("UntestedWarning(%q) = %v, want %v", version, got, want)
		}
	}
}

func TestPatchWarning(t *testing.T) {
	for _, tc := range []struct {
		here, peer string
		want       bool
	}{
		{"3.6.16", "3.5.25", true},
		{"3.6.16", "3.5.31", true},
		{"3.6.16", "3.5.32", false},
		{"3.7.3", "3.6.10", true},
		{"3.7.3", "3.6.11", false},
		{"3.6.16", "3.6.1", false},
		{"3.5.35", "3.5.1", false},
		{"", "3.5.1", false},
		{"3.6.16", "garbage", false},
	} {
		if _, got := PatchWarning(tc.here, "etcd-2", tc.peer); got != tc.want {
			t.Errorf("PatchWarning(%q, %q) = %v, want %v", tc.here, tc.peer, got, tc.want)
		}
	}
}

func TestPatchWarningNamesTheTarget(t *testing.T) {
	if m, _ := PatchWarning("3.7.3", "etcd-2", "3.6.10"); !strings.Contains(m.Text(), "3.7.4 or later") {
		t.Errorf("got %q, want the target 3.7.4 or later", m.Text())
	}
}
