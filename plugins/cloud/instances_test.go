package main

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestInstances(t *testing.T) {
	for _, tt := range []struct {
		answer  string
		network netip.Prefix
		want    string
	}{
		{answer: "192.0.2.11 192.0.2.10 ::ffff:192.0.2.10", want: "[192.0.2.10:0 192.0.2.11:0]"},
		{answer: "[2001:db8::10]:2380 192.0.2.10:12380", want: "[192.0.2.10:12380 [2001:db8::10]:2380]"},
		{"192.0.2.10 172.17.0.1 2001:db8::10 192.0.2.11", netip.MustParsePrefix("192.0.2.0/24"), "[192.0.2.10:0 192.0.2.11:0]"},
	} {
		if got, err := instances(strings.Fields(tt.answer), tt.network); err != nil || fmt.Sprint(got) != tt.want {
			t.Errorf("%s: got %v, %v, want %s", tt.answer, got, err, tt.want)
		}
	}
	if got, err := instances([]string{"192.0.2.10", "vm:2380"}, netip.Prefix{}); err == nil {
		t.Errorf("got a partial answer: %v", got)
	}
}
