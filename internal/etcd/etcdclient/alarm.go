package etcdclient

import (
	"regexp"
	"slices"
	"strconv"

	"go.etcd.io/etcd/client/pkg/v3/types"
)

// AlarmKind is etcd's name for a kind of alarm.
type AlarmKind string

// The kinds of alarm.
const (
	NoSpace AlarmKind = "NOSPACE" // a database has reached quota-backend-bytes
	Corrupt AlarmKind = "CORRUPT" // a member's keys differ from the leader's
)

// Alarm is an active alarm. Every member reports the alarms of the whole cluster.
type Alarm struct {
	Kind   AlarmKind
	Member types.ID // the member that etcd blames, which for Corrupt may be an intact one; 0 if none
}

// HasAlarm reports whether the member knows of an active alarm of this kind.
func (s Status) HasAlarm(kind AlarmKind) bool {
	return slices.ContainsFunc(s.Alarms, func(a Alarm) bool { return a.Kind == kind })
}

// alarmsIn finds the alarms among the errors of a status. etcd sends them in the text format of
// protobuf, "memberID:1 alarm:NOSPACE", whose spacing varies and which omits an ID of 0.
func alarmsIn(errs []string) []Alarm {
	var alarms []Alarm
	for _, text := range errs {
		m := regexp.MustCompile(`^\s*(?:memberID:\s*(\d+)\s+)?alarm:\s*(\w+)\s*$`).FindStringSubmatch(text)
		if m == nil {
			continue
		}
		alarm := Alarm{Kind: AlarmKind(m[2])}
		if id, err := strconv.ParseUint(m[1], 10, 64); err == nil {
			alarm.Member = types.ID(id)
		}
		alarms = append(alarms, alarm)
	}
	return alarms
}
