package app

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/seed"
)

// TestFail: a refusal is a line and numbered commands for a human, and the same as fields for
// machines.
func TestFail(t *testing.T) {
	refusal := fmt.Errorf("init: %w", &exit.Error{
		Status: exit.Unsafe, Reason: "cluster-runs", Msg: "refusing to seed",
		Details: []string{exit.Detail("cluster", "e2")}, Note: "Nothing was changed.", Hints: []string{"run:"},
		Facts: &exit.Facts{DataDir: "/d"}, Commands: []string{"etcdctl member remove 1", "etcdctl member add m"},
	})
	type fields struct {
		Msg      string     `json:"msg"`
		Message  string     `json:"message"`
		Status   int        `json:"status"`
		Reason   string     `json:"reason"`
		Details  []string   `json:"details"`
		Hints    []string   `json:"hints"`
		Commands []string   `json:"commands"`
		Facts    exit.Facts `json:"facts"`
	}
	want := func(t *testing.T, text string) {
		t.Helper()
		var got fields
		if err := json.Unmarshal([]byte(text), &got); err != nil {
			t.Fatalf("%v in %s", err, text)
		}
		if got.Msg+got.Message != "init: refusing to seed" || got.Status != 42 || got.Reason != "cluster-runs" || len(got.Commands) != 2 ||
			got.Facts.DataDir != "/d" {
			t.Errorf("%+v", got)
		}
		if !slices.Equal(got.Details, []string{"cluster: e2", "Nothing was changed."}) || !slices.Equal(got.Hints, []string{"run:"}) {
			t.Errorf("details %q, hints %q", got.Details, got.Hints)
		}
	}
	run := func(t *testing.T, report string, args ...string) string {
		t.Helper()
		var stderr strings.Builder
		a := &app{IO: IO{Out: &strings.Builder{}, Err: &stderr}}
		if err := a.cli().Run(append([]string{"etcdinit"}, args...)); err != nil {
			t.Fatal(err)
		}
		a.report = report
		a.fail(refusal, exit.Of(refusal))
		return stderr.String()
	}
	t.Run("console", func(t *testing.T) {
		got := run(t, "", "--log-format", "console", "version")
		if want := "etcdinit: init: refusing to seed\n\n  cluster  e2\n\nNothing was changed.\n\nhint: run:\n" +
			"  1. etcdctl member remove 1\n  2. etcdctl member add m\n" +
			"see: status 42, reason cluster-runs, in the manual's troubleshooting.md\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
	t.Run("json", func(t *testing.T) { want(t, run(t, "", "--log-format", "json", "version")) })
	t.Run("report", func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "report.json")
		run(t, path, "version")
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		want(t, string(text))
	})
}

// TestReportIsBounded: commands go before the line is cut.
func TestReportIsBounded(t *testing.T) {
	o := outcome{Message: strings.Repeat("m", 3000), Status: exit.Unsafe, Reason: "r", Commands: []string{strings.Repeat("c", 3000)}}
	data := encodeReport(o)
	var got outcome
	if err := json.Unmarshal(data, &got); err != nil || len(data) > reportLimit || got.Message != o.Message || got.Commands != nil {
		t.Errorf("%d bytes, %v, %d commands", len(data), err, len(got.Commands))
	}
	o.Message = strings.Repeat("é", 5000)
	if data := encodeReport(o); len(data) > reportLimit {
		t.Errorf("%d bytes", len(data))
	}
}

// TestReportCutsDetails checks that long evidence loses its last lines, and nothing else is lost.
func TestReportCutsDetails(t *testing.T) {
	details := slices.Repeat([]string{strings.Repeat("d", 100)}, 64)
	data := encodeReport(outcome{Message: "m", Details: details, Hints: []string{"h"}, Commands: []string{"c"}})
	var got outcome
	if err := json.Unmarshal(data, &got); err != nil || len(data) > reportLimit {
		t.Fatalf("%d bytes, %v", len(data), err)
	}
	if got.Message != "m" || len(got.Details) < 30 || len(got.Hints) != 1 || len(got.Commands) != 1 {
		t.Errorf("%+v", got)
	}
}

// TestReportKeepsCommands: the next commands for a human are dropped last.
func TestReportKeepsCommands(t *testing.T) {
	bulk := []string{strings.Repeat("x", 3000)}
	commands := []string{strings.Repeat("c", 2000)}
	tests := []struct {
		name   string
		result agent.Result
	}{
		{"timeline", agent.Result{Spans: []agent.Span{{Step: bulk[0]}}}},
		{"members", agent.Result{Members: []seed.Member{{PeerURLs: bulk}}}},
		{"warnings", agent.Result{Warnings: bulk}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			data := encodeReport(outcome{
				Message: "m", Status: exit.Unsafe, Commands: commands, Facts: &exit.Facts{DataDir: bulk[0]}, Result: &tt.result,
			})
			var got outcome
			if err := json.Unmarshal(data, &got); err != nil || len(data) > reportLimit || !slices.Equal(got.Commands, commands) {
				t.Errorf("%d bytes, %v, %d commands", len(data), err, len(got.Commands))
			}
		})
	}
}

// TestFailIsOneLine: a cause with several lines does not look like commands.
func TestFailIsOneLine(t *testing.T) {
	var stderr strings.Builder
	a := &app{IO: IO{Out: &strings.Builder{}, Err: &stderr}}
	a.fail(&exit.Error{Status: exit.Config, Msg: "first\n  1. second"}, exit.Config)
	if got, want := stderr.String(), "etcdinit: first;   1. second\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
