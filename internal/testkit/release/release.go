// Package release provides the files and programs of the latest release, from which the tests of upgrades start.
// They come from the repository's history. Shell scripts read the file "commit" in this directory.
package release

import (
	"bytes"
	_ "embed"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/testkit/lengthy"
	"github.com/etcdinit/etcdinit/internal/testkit/tooltest"
)

//go:embed commit
var commitFile string

// Tree extracts the release into a temporary directory, and returns that directory. Paths such as "deploy/helm"
// select a part of it. Without the release's commit, as in a shallow clone, the test ends with [tooltest.Missing].
func Tree(tb testing.TB, paths ...string) string {
	tb.Helper()
	commit := strings.TrimSpace(commitFile)
	git := tooltest.Installed(tb, "git")
	if err := exec.CommandContext(tb.Context(), git, "cat-file", "-e", commit).Run(); err != nil {
		tooltest.Missing(tb, "this checkout lacks the commit %s (git fetch --unshallow fetches it)", commit)
	}
	// In a subdirectory, git archive would take only that subdirectory.
	root := strings.TrimSpace(string(run(tb, nil /* stdin */, git, "rev-parse", "--show-toplevel")))
	archive := run(tb, nil /* stdin */, git, append([]string{"-C", root, "archive", commit}, paths...)...)
	dir := tb.TempDir()
	run(tb, archive, tooltest.Installed(tb, "tar"), "-x", "-C", dir)
	return dir
}

// Built compiles the release's "etcdinit" or "kubectl-etcdinit", and returns the path of the binary.
func Built(tb testing.TB, program string) string {
	tb.Helper()
	lengthy.Skip(tb)
	binary := filepath.Join(tb.TempDir(), program)
	compile := filepath.Join(Tree(tb), "tools", "compile")
	run(tb, nil /* stdin */, compile, "-C", filepath.Join("cmd", program), "-buildvcs=false", "-o", binary, ".")
	return binary
}

// run returns the standard output of a command that must succeed.
func run(tb testing.TB, stdin []byte, program string, args ...string) []byte {
	tb.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(tb.Context(), program, args...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(stdin), &stderr
	stdout, err := cmd.Output()
	if err != nil {
		tb.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return stdout
}
