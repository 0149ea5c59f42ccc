package barrier

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/roster"
)

// proofPlan is a plan of the first of the members. Each member's ID is its name.
func proofPlan(names ...string) Plan {
	plan := Plan{SelfID: names[0]}
	for _, name := range names {
		plan.Members = append(plan.Members, Member{ID: name, Name: name})
	}
	return plan
}

func proofDisk(digit string) roster.DiskID { return roster.DiskID(strings.Repeat(digit, 32)) }

// proofRoster makes a roster from each member's disk, which is named by one digit.
func proofRoster(disks map[string]string) roster.Roster {
	var entries []roster.Seat
	for member, digit := range disks {
		entries = append(entries, roster.Seat{Member: member, Disk: proofDisk(digit)})
	}
	return roster.Sort(entries)
}

// TestProof: when it is proven that no write was acknowledged.
func TestProof(t *testing.T) {
	const run1, run2 = "run 1", "run 2"
	plan := proofPlan("a", "b", "c", "d", "e")
	disks := proofRoster(map[string]string{"a": "a", "b": "b", "c": "c", "d": "d", "e": "e"})
	pending := func(run string) func(*PeerView) {
		return func(p *PeerView) {
			p.Status, p.LastProbe.Answer.Roster, p.LastProbe.Answer.Nonce = IsCommitted, disks, run
		}
	}
	is := func(s PeerStatus) func(*PeerView) {
		return func(p *PeerView) { p.Status = s }
	}
	withdrawn := func(s PeerStatus) func(*PeerView) {
		return func(p *PeerView) {
			p.Status, p.LastProbe.Answer.Withdrawn, p.LastProbe.Answer.Nonce = s, []string{"c0ffee"}, run1
		}
	}
	committed := func(p *PeerView) { // to another roster
		p.Status, p.LastProbe.Answer.Roster, p.LastProbe.Answer.Nonce = IsCommitted, disks[1:], run1
	}
	look := func(peers map[string]func(*PeerView)) *View {
		v := &View{Plan: plan, Roster: disks, ClusterID: "c0ffee"}
		for _, m := range v.Plan.Others() {
			p := PeerView{Member: m, Status: IsWaiting}
			if set := peers[m.Name]; set != nil {
				set(&p)
			}
			v.Peers = append(v.Peers, p)
		}
		return v
	}
	type peers = map[string]func(*PeerView)
	// Of five, three must be pending, this one included.
	for _, tt := range []struct {
		name    string
		looks   []peers
		apart   time.Duration
		want    bool
		missing string
	}{
		{
			"two checks find enough disks",
			[]peers{{"b": pending(run1), "c": pending(run1)}, {"b": pending(run1), "c": pending(run1)}},
			time.Second, true,
			"",
		},
		{"one check", []peers{{"b": pending(run1), "c": pending(run1)}}, time.Second, false, ""},
		{
			"two checks at once",
			[]peers{{"b": pending(run1), "c": pending(run1)}, {"b": pending(run1), "c": pending(run1)}},
			time.Second - 1,
			false, "",
		},
		{
			"too few disks",
			[]peers{{"b": pending(run1)}, {"b": pending(run1)}},
			time.Second, false,
			"only 2 of its disks answer as pending or withdrawn, 3 are needed",
		},
		{
			"one is unreachable",
			[]peers{{"b": pending(run1), "c": pending(run1), "d": is(Unreachable)}, {"b": pending(run1), "c": pending(run1), "d": is(Unreachable)}},
			time.Second, false, "d is silent",
		},
		{
			"one is unreachable in between",
			[]peers{{"b": pending(run1), "c": pending(run1)}, {"b": pending(run1), "c": is(Unreachable)}, {"b": pending(run1), "c": pending(run1)}},
			time.Second, false, "",
		},
		{
			"one is unreachable now",
			[]peers{
				{"b": pending(run1), "c": pending(run1)},
				{"b": pending(run1), "c": pending(run1)},
				{"b": pending(run1), "c": pending(run1), "e": is(UnknownProcess)},
			},
			time.Second, false, "e is unknown",
		},
		{"another run", []peers{{"b": pending(run1), "c": pending(run1)}, {"b": pending(run2), "c": pending(run1)}}, time.Second, false, ""},
		{
			"another run, and a third check",
			[]peers{{"b": pending(run1), "c": pending(run1)}, {"b": pending(run2), "c": pending(run1)}, {"b": pending(run2), "c": pending(run1)}},
			time.Second, true, "",
		},
		{
			"one has come",
			[]peers{{"b": pending(run1), "c": pending(run1)}, {"b": pending(run1), "c": pending(run1), "d": pending(run1)}},
			time.Second, false, "",
		},
		{
			"one is released",
			[]peers{{"b": pending(run1), "c": pending(run1), "d": is(IsReleased)}, {"b": pending(run1), "c": pending(run1), "d": is(IsReleased)}},
			time.Second, false, "d is released",
		},
		{
			"an etcd runs",
			[]peers{
				{"b": pending(run1), "c": pending(run1), "d": is(OtherCluster)}, {"b": pending(run1), "c": pending(run1), "d": is(OtherCluster)},
			},
			time.Second, false, "d is running",
		},
		{
			"one has another roster",
			[]peers{{"b": pending(run1), "c": committed}, {"b": pending(run1), "c": committed}},
			time.Second, false, "only 2",
		},
		{
			"withdrawn, and waits",
			[]peers{{"b": pending(run1), "c": withdrawn(IsWaiting)}, {"b": pending(run1), "c": withdrawn(IsWaiting)}},
			time.Second, true, "",
		},
		{
			"withdrawn, and is prepared",
			[]peers{{"b": withdrawn(IsPrepared), "c": withdrawn(IsWaiting)}, {"b": withdrawn(IsPrepared), "c": withdrawn(IsWaiting)}},
			time.Second,
			true, "",
		},
		{
			"withdrawn, and released under another roster",
			[]peers{{"b": pending(run1), "c": withdrawn(IsReleased)}, {"b": pending(run1), "c": withdrawn(IsReleased)}},
			time.Second, false,
			"c is released",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var p WithdrawalProof
			now := time.Hour
			for _, l := range tt.looks {
				p.AddRound(look(l), now)
				now += tt.apart
			}
			if p.Holds() != tt.want || !strings.Contains(p.FailureReason, tt.missing) || (p.FailureReason == "") != (tt.missing == "") {
				t.Errorf("holds: %t, want %t; missing %q, want %q", p.Holds(), tt.want, p.FailureReason, tt.missing)
			}
		})
	}
	t.Run("the advice outlasts a member that has just ended", func(t *testing.T) {
		enough := peers{"b": pending(run1), "c": pending(run1)}
		ended := peers{"b": pending(run1), "c": is(Unreachable)}
		for name, tt := range map[string]struct {
			before []peers
			now    peers
			after  time.Duration
			want   bool
		}{
			"proven":        {[]peers{enough, enough}, ended, time.Second, true},
			"too few disks": {[]peers{{"b": pending(run1)}}, ended, time.Second, true},
			"a disk is back": {
				[]peers{{}},
				peers{"b": func(p *PeerView) { p.LastProbe.Answer.Disk = disks.Disk(p.Member.ID) }, "c": is(Unreachable)},
				time.Second, false,
			},
			"not proven yet":  {[]peers{enough}, ended, time.Second, false},
			"long ago":        {[]peers{enough, enough}, ended, adviceTime, false},
			"all answer":      {[]peers{enough, enough}, enough, time.Second, false},
			"one is released": {[]peers{enough, enough}, peers{"b": is(IsReleased), "c": is(Unreachable)}, time.Second, false},
			"an etcd runs":    {[]peers{enough, enough}, peers{"b": is(ListInconclusive), "c": is(Unreachable)}, time.Second, false},
		} {
			var p WithdrawalProof
			now := time.Hour
			for _, l := range tt.before {
				now += ProofTime
				p.AddRound(look(l), now)
			}
			if got := p.StillAdvises(look(tt.now), now+tt.after); got != tt.want {
				t.Errorf("%s: StillAdvises = %t, want %t", name, got, tt.want)
			}
		}
	})
	t.Run("not of the roster", func(t *testing.T) {
		v := look(peers{"b": pending(run1), "c": is(Unreachable)})
		v.Roster = proofRoster(map[string]string{"a": "a", "b": "b"})
		var p WithdrawalProof
		p.AddRound(v, 0)
		if strings.Contains(p.FailureReason, "silent") {
			t.Errorf("a member that the roster leaves out is waited for: %s", p.FailureReason)
		}
	})
}

// TestDiskReplaced: a roster that cannot be completed.
func TestDiskReplaced(t *testing.T) {
	plan := proofPlan("a", "b")
	v := &View{Roster: proofRoster(map[string]string{"a": "a", "b": "b"})}
	peer := PeerView{}
	for _, m := range plan.Others() {
		peer.Member = m
	}
	for _, tt := range []struct {
		name string
		now  PeerStatus
		disk roster.DiskID
		want bool
	}{
		{"the peer is unreachable", Unreachable, "", false},
		{"the same disk is prepared", IsPrepared, proofDisk("b"), false},
		{"the same disk is committed", IsCommitted, proofDisk("b"), false},
		{"another disk is prepared", IsPrepared, proofDisk("c"), true},
		{"the disk is empty", IsWaiting, "", true},
	} {
		peer.Status, peer.LastProbe.Answer.Disk = tt.now, tt.disk
		v.Peers = []PeerView{peer}
		if got := DiskReplaced(v); got != tt.want {
			t.Errorf("%s: got %t", tt.name, got)
		}
	}
}
