package main

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDecodeInterleavedOutput(t *testing.T) {
	t.Parallel()
	log := "a plugin's own line\n{\n" + `{"level":"warn","msg":"careful","hints":["do this"]}` + "\n  \"clusterID\": \"a1\"\n}\nlater\n"
	o := parseOutput(log)
	var result memberData
	require.NoError(t, o.decode(&result))
	assert.Equal(t, "a1", result.ClusterID)
	assert.Equal(t, []string{"careful\n  hint: do this"}, o.warnings())
	assert.Error(t, parseOutput("").decode(&result))
}

func TestLastMessage(t *testing.T) {
	t.Parallel()
	for log, want := range map[string]string{
		`{"msg":"first"}` + "\n" + `{"msg":"second\u001b[2J","hints":["misleading"]}`: "second [2J",
		"2027-01-04T00:00:00Z\tinfo\twaiting: 1 of 3\t{}\n  etcd-1  unreachable\n":    "waiting: 1 of 3",
		"etcdinit: the data is damaged\n\nhint: do this\n":                            "the data is damaged",
		"exec format error\n": "exec format error",
	} {
		assert.Equal(t, want, parseOutput(log).lastMessage())
	}
}

func FuzzParseOutput(f *testing.F) {
	f.Add("{\n" + `{"level":"warn","msg":"careful"}` + "\n}\n")
	f.Fuzz(func(t *testing.T, log string) {
		o := parseOutput(log)
		_ = o.decode(&rescueOutput{})
		assert.NotContains(t, o.lastMessage(), "\n")
	})
}
