package etcdclient

import (
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

func TestAlarmsIn(t *testing.T) {
	got := alarmsIn([]string{
		"etcdserver: no leader",
		"memberID:10276657743932975437 alarm:NOSPACE ", // etcd 3.4 to 3.6
		(&etcdserverpb.AlarmMember{MemberID: 7, Alarm: etcdserverpb.AlarmType_CORRUPT}).String(),
		(&etcdserverpb.AlarmMember{Alarm: etcdserverpb.AlarmType_CORRUPT}).String(),
	})
	if want := []Alarm{{NoSpace, 0x8e9e05c52164694d}, {Corrupt, 7}, {Corrupt, 0}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
