//go:build kubernetes

package kubernetes

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestFilesOnBackupClaim renames a snapshot and adds a file, in namespaces that admit only restricted pods.
func TestFilesOnBackupClaim(t *testing.T) {
	t.Parallel()
	t.Run("chart", func(t *testing.T) {
		inParallel(t, 1)
		o := installWithBackupClaim(t, "files-chart", 1, "backup.keep=1", "podSecurityContext.runAsUser=1000")
		location := o.manual.code(t, backupFilesSection, "/backup/STATEFULSET")
		o.changeBackupFiles(t, "backups", edit(t, location, "STATEFULSET", o.statefulSet))
	})
	t.Run("kustomize", func(t *testing.T) {
		inParallel(t, 1)
		o := startWithBackupClaim(t, "files-kustomize", 1, "members-1")
		o.changeBackupFiles(t, "etcd-backup", "/backup")
	})
}

// changeBackupFiles keeps a snapshot, and adds a copy of it from the reader's machine. Both must be usable after the next save.
func (o *operator) changeBackupFiles(t *testing.T, claim, location string) {
	t.Helper()
	const added = "from-elsewhere.db.keep"
	name := o.save(t).name
	local := filepath.Join(t.TempDir(), added)
	must(t, "cp %s %s", filepath.Join(claimDir(t, o.ns, claim), strings.TrimPrefix(location, "/backup"), name), local)
	fill := strings.NewReplacer("NAMESPACE", o.ns, "LOCATION", location, "NAME", name, "FILE", local).Replace

	zsh.succeeds(t, o.script(t, "files-pod"))
	zsh.succeeds(t, fill(o.manual.block(t, "keep-snapshot")))
	zsh.succeeds(t, fill(o.manual.code(t, backupFilesSection, "kubectl -n NAMESPACE exec")))
	zsh.succeeds(t, fill(o.manual.code(t, backupFilesSection, "kubectl -n NAMESPACE cp")))
	zsh.succeeds(t, fill(o.manual.code(t, backupFilesSection, "kubectl -n NAMESPACE delete")))

	o.save(t)
	for _, file := range []string{name + ".keep", added} {
		assert.Regexp(t, `digest\s+right`, startInTerminal(t, o.plugin("snapshot status "+file)).exits(t, 0))
	}
}
