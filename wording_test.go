package etcdinit

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

func TestHints(t *testing.T) {
	c := newCall(&Config{ConfigFile: "etcd.yaml", Size: 3, Source: "srv://example.org", SelfName: "a"})
	const rescue = "run etcdinit rescue --config-file etcd.yaml --size=3 --discovery=srv://example.org --self-name=a"
	for hint, want := range map[string]string{
		"start with --if-running=join (ETCDINIT_IF_RUNNING=join), followed by etcdinit promote": "start with Config.IfRunning = Join, " +
			"followed by Promote",
		"give every node the same --size":            "give every node the same Config.Size",
		"start with --size 3 and --without b":        "with the command etcdinit, start with --size 3 and --without b",
		"set ETCDINIT_USER":                          "with the command etcdinit, set ETCDINIT_USER",
		"run this there: etcdinit promote --wait":    "run this there: etcdinit promote --wait",
		"stop the etcd that has --force-new-cluster": "stop the etcd that has --force-new-cluster",
		"run etcdinit rescue" + c.flags():            rescue,
	} {
		if got := c.wording.hint(hint); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestLogIsRewordedAndHasNoSecrets(t *testing.T) {
	const source = "exec:consul?token=hunter2hunter2"
	all, logs := observer.New(zap.InfoLevel)
	onlyErrors, errorLogs := observer.New(zap.ErrorLevel)
	c := newCall(&Config{Source: source, Logger: zap.New(zapcore.NewTee(all, onlyErrors))})
	m := exit.Message{Msg: "--size is wrong", Hints: []string{"check --size and " + source}, Commands: []string{"etcdinit rescue" + c.flags()}}
	m.Warn(c.log.With(zap.String("source", source)), zap.Error(errors.New(source)))
	if logs.Len() != 1 || errorLogs.Len() != 0 {
		t.Fatalf("%d entries, and %d among the errors", logs.Len(), errorLogs.Len())
	}
	entry := logs.All()[0]
	got := fmt.Sprint(entry.Message, entry.ContextMap())
	if strings.Contains(got, "hunter2") || strings.Contains(got, "--size") || strings.Count(got, "Config.Size") != 2 {
		t.Errorf("logged %s", got)
	}
}
