package podspec

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
)

// etcdinitFlags returns a line for each of etcdinit's own flags: "etcdinit COMMAND --FLAG <TYPE> -ALIAS $VARIABLE".
func etcdinitFlags(t *testing.T) []string {
	t.Helper()
	content, err := os.ReadFile("../../../../internal/app/testdata/flags.golden")
	require.NoError(t, err)
	return strings.Split(strings.TrimSpace(string(content)), "\n")
}

// A flag of init or exec must be accepted by each command that the plugin derives, or be in kindOfOwnFlag.
func TestOwnFlagsMatchEtcdinit(t *testing.T) {
	t.Parallel()
	lines := etcdinitFlags(t)
	has := func(command, flag, detail string) bool {
		return slices.ContainsFunc(lines, func(line string) bool {
			details, isFlag := strings.CutPrefix(line, "etcdinit "+command+" --"+flag+" ")
			return isFlag && slices.Contains(strings.Fields(details), detail)
		})
	}
	checked := 0
	for _, line := range lines {
		words := strings.Fields(line)
		if len(words) < 4 || words[1] != "init" && words[1] != "exec" || !strings.HasPrefix(words[3], "<") {
			continue
		}
		flag, valueType := strings.TrimPrefix(words[2], "--"), words[3]
		checked++
		switch kind := kindOfOwnFlag(flag); {
		case flag == "dry-run", kind == droppedFlag: // A container with --dry-run would never start a member.
		case kind == 0:
			for _, command := range []string{"init", "inspect", "members", "rescue", "promote", "auth enable"} {
				assert.True(t, has(command, flag, valueType), "%s rejects --%s", command, flag)
			}
		default:
			assert.True(t, has("init", flag, "$"+VariableOf(flag)), "--%s has no such variable", flag)
			assert.Equal(t, valueType == "<bool>", kind == boolFlag, flag)
			assert.Equal(t, valueType == "<stringslice>", kind == repeatedFlag, flag)
		}
	}
	assert.Greater(t, checked, 100)
}

// etcdinit ignores a variable that it does not know, so a misspelled one would silently do nothing.
func TestTaskVariablesExist(t *testing.T) {
	t.Parallel()
	lines := etcdinitFlags(t)
	for command, stored := range map[string]Task{"init": {Container: RestoreContainer}, "rescue": {Container: RecoverContainer}} {
		var container core.Container
		stored.store(&container)
		require.NotEmpty(t, container.Env)
		for _, variable := range container.Env {
			isRead := func(line string) bool {
				return strings.HasPrefix(line, "etcdinit "+command+" ") && slices.Contains(strings.Fields(line), "$"+variable.Name)
			}
			assert.True(t, slices.ContainsFunc(lines, isRead), variable.Name)
		}
	}
}
