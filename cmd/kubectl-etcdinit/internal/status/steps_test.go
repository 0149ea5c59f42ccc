package status

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

func TestNextSteps(t *testing.T) {
	t.Parallel()
	kinds := map[string]podFacts{
		"ready": {state: podstate.Ready}, "restarting": {state: podstate.Restarting}, "terminating": {state: podstate.Terminating},
		"missing": {state: podstate.Missing}, "refused": {state: podstate.Refused}, "crashing": {state: podstate.Crashing, hasStartedEtcd: true},
		"dead": {state: podstate.Unreachable, hasStartedEtcd: true}, "waiting": {state: podstate.Waiting},
		"unready": {state: podstate.Waiting, hasStartedEtcd: true},
		"stale":   {state: podstate.Ready, mayBeDead: true}, "empty": {state: podstate.Restarting, defersToBackups: true},
		"committed": {state: podstate.Refused, hasCommitted: true}, "held": {state: podstate.Held, needsCancel: true},
		"cut-off": {state: podstate.Waiting, isCutOff: true},
	}
	suggested := func(unfinished podspec.Task, states string) string {
		var pods []podFacts
		for i, kind := range strings.Fields(states) {
			require.Contains(t, kinds, kind)
			p := kinds[kind]
			p.name = string(rune('a' + i))
			pods = append(pods, p)
		}
		var commands []string
		nextSteps(unfinished, pods, func(words ...string) string {
			commands = append(commands, strings.Join(words, " "))
			return ""
		})
		return strings.Join(commands, ", ")
	}
	for states, want := range map[string]string{
		"":                                     "",
		"ready ready ready":                    "",
		"ready ready restarting":               "status",
		"ready ready terminating":              "status",
		"ready ready missing":                  "",
		"restarting":                           "status",
		"restarting restarting restarting":     "status",
		"unready restarting refused":           "status",
		"ready ready refused":                  "replace c",
		"ready ready unready":                  "replace c",
		"ready ready ready restarting unready": "replace e",
		"ready ready cut-off":                  "",
		"ready ready ready cut-off refused":    "replace e",
		"stale stale unready":                  "status",
		"stale ready ready unready unready":    "status",
		"stale ready ready ready unready":      "replace e",
		"empty empty empty":                    "restore",
		"empty empty dead":                     "status",
		"empty dead dead":                      "recover, restore",
		"ready dead ready":                     "replace b",
		"ready ready ready refused committed":  "replace e",
		"ready ready refused refused":          "recover, restore",
		"unready unready unready":              "recover, restore",
		"unready unready restarting dead dead": "status",
		"unready restarting crashing dead":     "recover, restore",
		"restarting waiting waiting":           "recover, restore",
		"refused missing missing":              "recover, restore",
		"unready committed refused":            "restore, recover",
		"unready held restarting":              "cancel",
	} {
		assert.Equal(t, want, suggested(podspec.Task{}, states), states)
	}
	assert.Equal(t, "recover, cancel", suggested(podspec.Task{Container: podspec.RecoverContainer}, "ready ready restarting"))
}
