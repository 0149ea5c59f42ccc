package app

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/ops/health"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

func TestSentences(t *testing.T) {
	long := strings.Repeat("word ", 50) + "end"
	advice := exit.Message{Msg: "full", Hints: []string{"run:"}, Commands: []string{"df"}}
	for want, write := range map[string]func(*zap.Logger){
		"":                                  func(log *zap.Logger) { log.Debug("hidden") },
		long + "\n":                         func(log *zap.Logger) { log.Info(long) },
		"kept\n  paths  a, b\n":             func(log *zap.Logger) { log.Info("kept", zap.Strings("paths", []string{"a", "b"})) },
		"starting\n  args  --name a\n":      func(log *zap.Logger) { log.Info("starting", zap.Strings("args", []string{"--name", "a"})) },
		"seeded (ID 1f)\n":                  func(log *zap.Logger) { log.Info("seeded (ID 1f)", zap.String("member_id", "1f")) },
		"added\n  member id  ad\n":          func(log *zap.Logger) { log.With(zap.String("member_id", "ad")).Info("added") },
		"plugin p: a [2J\n":                 func(log *zap.Logger) { log.Info("a\x1b[2J", zap.String("plugin", "p")) },
		"warning: denied\n  error  xxxxx\n": func(log *zap.Logger) { log.Warn("denied", zap.Error(errors.New("se\tcret"))) },
		"warning: full\n  size  3\nhint: run:\n  1. df\n": func(log *zap.Logger) { advice.Warn(log, zap.Int("size", 3), zap.Error(nil)) },
	} {
		var out strings.Builder
		write(zap.New(sentenceCore{LevelEnabler: zap.InfoLevel, out: &out, redact: strings.NewReplacer("se\tcret", "xxxxx").Replace}))
		assert.Equal(t, want, out.String())
	}
}

func TestMembersAreSplitOnlyOnANarrowTerminal(t *testing.T) {
	members := []health.Row{{Name: "etcd-1", PeerURLs: []string{"http://192.0.2.11:2380"}}}
	for width, tables := range map[int]int{0: 1, 80: 2, 132: 1} {
		assert.Equal(t, tables, strings.Count(memberTables(members, width), "etcd-1"), "width %d", width)
	}
}
