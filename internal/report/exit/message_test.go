package exit_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

func TestDescribe(t *testing.T) {
	full := &exit.Error{
		Msg:      "m2 is empty",
		Details:  []string{exit.Detail("data directory", "/d"), exit.Detail("unknown", ""), exit.Detail("cluster", "e2"), "a plain fact"},
		Note:     "Nothing was changed.",
		Hints:    []string{"mount the volume", "or run:"},
		Commands: []string{"true"},
	}
	const body = "\n  data directory  /d\n  cluster         e2\n  a plain fact\n\nNothing was changed.\n\n" +
		"hint: mount the volume\nhint: or run:\n  1. true\n"
	lookup := &discovery.Error{Msg: "no records", Err: errors.New("NXDOMAIN"), Hints: []string{"check the domain"}}
	tests := []struct {
		name string
		err  error
		want string
	}{
		{"every part", full, "m2 is empty\n" + body},
		{"wrapped text", fmt.Errorf("init: %w (twice)", full), "init: m2 is empty (twice)\n" + body},
		{"joined errors", errors.Join(errors.New("a"), lookup), "a\n\n  also  no records: NXDOMAIN\n\nhint: check the domain\n"},
		{"a plain error", errors.New("a\nb"), "a; b\n"},
		{"only commands", &exit.Error{Msg: "m", Commands: []string{"id"}}, "m\n  1. id\n"},
		{"a command after a hint", &exit.Error{Msg: "m", Hints: []string{"h"}, Commands: []string{"id"}}, "m\n\nhint: h\nrun:\n  1. id\n"},
		{"a cause", &exit.Error{Msg: "cannot write", Err: errors.New("disk full")}, "cannot write: disk full\n"},
		{"discovery's details", &discovery.Error{Msg: "m", Details: []string{"d"}}, "m\n\n  d\n"},
		{"discovery", lookup, "no records: NXDOMAIN\n\nhint: check the domain\n"},
		{
			"a cause after details",
			&exit.Error{Msg: "no peers", Details: []string{exit.Detail("waited", "5s")}, Hints: []string{"check --size"}, Err: lookup},
			"no peers\n\n  waited  5s\n  error   no records: NXDOMAIN\n\nhint: check --size\nhint: check the domain\n",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := exit.Describe(tt.err).Text(); got != tt.want {
				t.Errorf("got\n%s\nwant\n%s", got, tt.want)
			}
		})
	}
	want := "m2 is empty; data directory: /d; cluster: e2; a plain fact; Nothing was changed.; hint: mount the volume; hint: or run:"
	if got := full.Error(); got != want || strings.Contains(got, "\n") {
		t.Errorf("Error() = %q, want %q", got, want)
	}
}
