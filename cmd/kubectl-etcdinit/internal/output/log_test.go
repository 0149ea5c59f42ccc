package output

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDecodeInterleavedOutput(t *testing.T) {
	t.Parallel()
	log := "a plugin's own line\n{\n" + `{"level":"warn","msg":"careful","hints":["do this"]}` + "\n  \"clusterID\": \"a1\"\n}\nlater\n"
	o := Parse(log)
	var result MemberData
	require.NoError(t, o.Decode(&result))
	assert.Equal(t, "a1", result.ClusterID)
	assert.Equal(t, []string{"careful\n  hint: do this"}, o.Warnings())
	assert.Error(t, Parse("").Decode(&result))
}

func TestLastMessage(t *testing.T) {
	t.Parallel()
	for log, want := range map[string]string{
		`{"msg":"first"}` + "\n" + `{"msg":"second\u001b[2J","hints":["misleading"]}`: "second [2J",
		"2027-01-04T00:00:00Z\tinfo\twaiting: 1 of 3\t{}\n  etcd-1  unreachable\n":    "waiting: 1 of 3",
		"etcdinit: the data is damaged\n\nhint: do this\n":                            "the data is damaged",
		"exec format error\n": "exec format error",
	} {
		assert.Equal(t, want, Parse(log).LastMessage())
	}
}

func FuzzParseOutput(f *testing.F) {
	f.Add("{\n" + `{"level":"warn","msg":"careful"}` + "\n}\n")
	f.Fuzz(func(t *testing.T, log string) {
		o := Parse(log)
		_ = o.Decode(&Rescue{})
		assert.NotContains(t, o.LastMessage(), "\n")
	})
}

func TestProgressOfPrintedResult(t *testing.T) {
	endOfResult := Parse("    \"clusterID\": \"9fff4d861ecf5caa\"\n  }\n}\n")
	assert.Equal(t, "etcdinit has printed its result", endOfResult.LastMessage())

	failed := Parse("{\"level\":\"error\",\"msg\":\"the data is damaged\"}\n{\n  \"kind\": \"broken\"\n}\n")
	failed.Status = StatusDamaged
	assert.Equal(t, "the data is damaged", failed.LastMessage())
}

func TestProgressLines(t *testing.T) {
	t.Parallel()
	const wait = "waiting: the replacement of a lost disk to be safe"
	for want, entry := range map[string]map[string]string{
		wait:                        {"level": "info", "msg": wait, "seen": "no answer", "waited": "10s"},
		wait + ": healthy for 4m":   {"level": "info", "msg": wait, "seen": "healthy for 4m; hint: restart etcd", "waited": "51s"},
		"waiting: ready to restore": {"level": "info", "msg": "waiting: ready to restore: restart the other members"},
		"in progress":               {"level": "info", "msg": "if this disk is lost: stop (42)"},
		"the certificate expires":   {"level": "warn", "msg": "the certificate expires"},
	} {
		line, err := json.Marshal(entry)
		require.NoError(t, err)
		assert.Equal(t, want, Parse(string(line)).LastMessage())
		inConsoleFormat := fmt.Sprintf("2027-01-04T00:00:00Z\t%s\t%s\t%s", entry["level"], entry["msg"], line)
		assert.Equal(t, want, Parse(inConsoleFormat).LastMessage())
	}
	assert.Equal(t, "in progress", Parse("etcdinit: interrupted (terminated) while waiting\n").LastMessage())
}

func TestIsWaitingFor(t *testing.T) {
	t.Parallel()
	asJSON := func(cause string) string { return `{"msg":"waiting: a join","seen":"` + cause + `"}` + "\n" }
	asText := func(cause string) string {
		return "2027-01-04T00:00:00Z\tinfo\twaiting: a join\t{\"seen\": \"" + cause + "\"}\n"
	}
	for _, wait := range []func(string) string{asJSON, asText} {
		assert.True(t, Parse(wait("a leader")+wait("the grace period")).IsWaitingFor("grace"))
		assert.False(t, Parse(wait("the grace period")+wait("a leader")).IsWaitingFor("grace"))
	}
	assert.False(t, Parse("grace\n").IsWaitingFor("grace"))
}
