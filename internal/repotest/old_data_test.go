package repotest

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/base/seedfile"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// A directory that the script misses keeps all keys, unencrypted.
func TestDeleteOldDataCoversWhatIsMovedAside(t *testing.T) {
	enterRoot(t)
	old := []string{".etcdinit-rebirth", "member.aside-x1Y2", "member.old"}
	for _, row := range regexp.MustCompile("(?m)^\\| `(etcdinit-[a-z-]+)<").FindAllStringSubmatch(read(t, "docs/design/files.md"), -1) {
		old = append(old, row[1]+"1")
	}
	require.Contains(t, old, "etcdinit-withdrawn-1")
	require.Contains(t, old, seedfile.OldDataPrefix+"1")
	for suffix := range suffixesInHints(t) {
		if suffix != "not-etcd" {
			old = append(old, "member."+suffix, "member."+suffix+"-2")
		}
	}
	require.Contains(t, old, "member.package-default")
	kept := []string{"member", "member.not-etcd", "member.not-etcd-2", seedfile.DiskIDDir, ".etcd-volume", "lost+found"}

	dir := t.TempDir()
	for _, name := range slices.Concat(old, kept) {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, name, "member.nested"), 0o700))
	}
	block := pagetest.ReadSection(t, "docs/recovery.md#delete-the-old-data").Block("delete-old")
	block = strings.Replace(block, "DIR=/var/lib/etcd/default", `DIR=$1`, 1)
	require.NotContains(t, block, "/var/")
	run := func(membersStatus string) error {
		return exec.CommandContext(t.Context(), "sh", "-c", "etcdinit() { return "+membersStatus+"; }\n"+block, "sh", dir).Run()
	}

	require.Error(t, run("34"))
	for _, name := range old {
		assert.DirExists(t, filepath.Join(dir, name))
	}
	require.NoError(t, run("0"))
	for _, name := range old {
		assert.NoDirExists(t, filepath.Join(dir, name))
	}
	for _, name := range kept {
		assert.DirExists(t, filepath.Join(dir, name, "member.nested"))
	}
}

// suffixesInHints returns each SUFFIX for which a recorded message prints a command that creates member.SUFFIX.
func suffixesInHints(t *testing.T) map[string]bool {
	t.Helper()
	command := regexp.MustCompile(`mv \S+/member \S+/member\.([a-z-]*[a-z])`)
	suffixes := map[string]bool{}
	for _, name := range files(t) {
		if path.Ext(name) != ".golden" {
			continue
		}
		for _, match := range command.FindAllStringSubmatch(read(t, name), -1) {
			suffixes[match[1]] = true
		}
	}
	return suffixes
}
