//go:build e2e

package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
	"github.com/etcdinit/etcdinit/internal/testkit/testenv"
	"github.com/etcdinit/etcdinit/internal/testkit/tooltest"
)

// Newest is the minor of etcd for tests that need only one. A test of one minor's behaviour, or of an
// upgrade to it, names that minor instead.
const Newest = "3.7"

// NewestEtcd is the name of its tool.
const NewestEtcd = "etcd-" + Newest

// Versions are the minors of etcd that a seed must work for, oldest first. The oldest comes from apt,
// which may not have it. It is then left out, unless every tool is required.
func Versions() []string {
	all := Since(etcdversion.OfMinor(etcdversion.OldestMinor).String())
	found, err := findTools()
	if err != nil || tooltest.Required() {
		return all
	}
	if _, err := found.path("etcd-" + all[0]); err != nil {
		return all[1:]
	}
	return all
}

// Since returns the minors from first to Newest.
func Since(first string) (versions []string) {
	for minor := etcdversion.Parse(first).Minor(); minor <= etcdversion.Parse(Newest).Minor(); minor++ {
		versions = append(versions, etcdversion.OfMinor(minor).String())
	}
	return versions
}

// Prerelease is the next minor of etcd. Only the stage matrix builds it.
const Prerelease = "3.8"

// tools finds programs: the pinned ones where tools/build puts them, all others in PATH.
type tools struct {
	root string // of the module
	dir  string
}

func findTools() (tools, error) {
	root, err := moduleRoot()
	if err != nil {
		return tools{}, err
	}
	found := tools{root: root, dir: cmp.Or(os.Getenv("ETCDINIT_TOOLS_DIR"), filepath.Join(root, ".cache", "tools"))}
	for _, name := range []string{"ip", "etcd-3.6"} {
		if _, err := found.path(name); err != nil {
			return tools{}, err
		}
	}
	return found, nil
}

// path is the path of a tool. "etcd-3.6" is the server; "etcd-3.6/etcdctl" and
// "etcd-3.6/etcdutl" belong to it.
func (t tools) path(name string) (string, error) {
	var path string
	switch {
	case name == "coredns", name == "consul":
		path = filepath.Join(t.dir, name, name)
	case name == "seaweedfs":
		path = filepath.Join(t.dir, name, "weed")
	case strings.HasPrefix(name, "etcd-") && strings.Contains(name, "/"), name == "kubernetes/hyperkube":
		path = filepath.Join(t.dir, name)
	case strings.HasPrefix(name, "etcd-"):
		path = filepath.Join(t.dir, name, "etcd")
	default:
		for _, candidate := range []string{name, "/usr/sbin/" + name, "/sbin/" + name} {
			if found, err := exec.LookPath(candidate); err == nil {
				return found, nil
			}
		}
		return "", fmt.Errorf("%s is not installed (bash .ci/run prepare installs it)", name)
	}
	if _, err := os.Stat(path); err != nil {
		tool, _, _ := strings.Cut(name, "/")
		return "", fmt.Errorf("%w (tools/build %s makes it)", err, tool)
	}
	return path, nil
}

// Tool is the path of a tool, for Start and Run.
func (l *Lab) Tool(name string) string {
	l.t.Helper()
	path, err := l.tools.path(name)
	if err != nil {
		Skip(l.t, "%v", err)
	}
	return path
}

func moduleRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if content, err := os.ReadFile(filepath.Join(dir, "go.mod")); err == nil &&
			strings.HasPrefix(string(content), "module github.com/etcdinit/etcdinit\n") {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", errors.New("not in the module github.com/etcdinit/etcdinit")
		}
		dir = parent
	}
}

// Build builds a command of this module as it is released (static, stripped)
// into dir and returns its path; flags go to go build.
func Build(ctx context.Context, dir, pkg string, flags ...string) (string, error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	out := filepath.Join(dir, filepath.Base(pkg))
	cmd := exec.CommandContext(ctx, filepath.Join(root, "tools", "compile"), slices.Concat([]string{"-o", out}, flags, []string{pkg})...)
	if text, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("tools/compile %s: %w: %s", pkg, err, text)
	}
	return out, nil
}

// coverDir is where the program writes its coverage counters, or "". make cover sets it.
func coverDir() string { return os.Getenv("ETCDINIT_E2E_COVER") }

// Main is for TestMain. It builds etcdinit, unless *etcdinit names a program, and runs the tests.
func Main(m *testing.M, etcdinit *string) int {
	if *etcdinit != "" || Check() != nil {
		testenv.Isolate()
		return m.Run() // without a lab, every test that needs it skips, and says why
	}
	dir, err := os.MkdirTemp("", "etcdinit-e2e-")
	if err == nil {
		defer func() { _ = os.RemoveAll(dir) }()
		var flags []string
		if coverDir() != "" {
			flags = append(flags, "-cover")
		}
		*etcdinit, err = Build(context.Background(), dir, "./cmd/etcdinit", flags...)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	testenv.Isolate() // The build may need the proxy.
	return m.Run()
}
