package etcdinit

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

func TestLogLosesOnlySecrets(t *testing.T) {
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
	if strings.Contains(got, "hunter2") || strings.Count(got, "--size") != 2 {
		t.Errorf("logged %s", got)
	}
}

func TestSecretsOfACall(t *testing.T) {
	t.Setenv("REGISTRY_TOKEN", "hunter2hunter2")
	t.Setenv("TLS_SECRET", "orders-eu1") // The plugin does not get this variable.
	core, logs := observer.New(zap.InfoLevel)
	c := newCall(&Config{Source: "exec:registry?env=HOME&env=REGISTRY_TOKEN", Password: "sesame-1234", Logger: zap.New(core)})
	const text = "hunter2hunter2 and sesame-1234 in /data/orders-eu1"
	const want = "xxxxx and xxxxx in /data/orders-eu1"

	c.log.Warn(text)
	assert.Equal(t, want, logs.All()[0].Message)
	assert.ErrorContains(t, c.failure(t.Context(), errors.New(text)), want)
}
