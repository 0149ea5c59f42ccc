//go:build e2e

package flags_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcdinit/etcdinit/internal/testkit/certtest"
)

const (
	clientPort = 23790
	peerPort   = 23800
	// configOut is in the node's directory, like all relative paths.
	configOut = "out.yaml"
)

// suite has what all nodes of a test share.
type suite struct {
	etcdinit string
	ca       *certtest.Authority
	nodes    atomic.Int32
}

func newSuite(t *testing.T) *suite {
	t.Helper()
	s := &suite{etcdinit: filepath.Join(t.TempDir(), "etcdinit"), ca: certtest.NewAuthority(t, "ca")}
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", s.etcdinit, "../../cmd/etcdinit").CombinedOutput(); err != nil {
		t.Fatalf("etcdinit does not build: %v\n%s", err, out)
	}
	s.ca.Issue("own", certtest.Loopback())
	s.ca.Revoke("none.crl", false)
	return s
}

// file returns the path of one of the CA's files.
func (s *suite) file(name string) string { return filepath.Join(s.ca.Dir, name) }

// node is a cluster of one member, with a loopback address and a working directory of its own.
type node struct {
	*suite
	dir, host string
	// changesLog means that etcd's log may not show when it serves.
	changesLog bool
}

func (s *suite) newNode(t *testing.T) *node {
	t.Helper()
	i := s.nodes.Add(1)
	return &node{suite: s, dir: t.TempDir(), host: fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()%250, i/250, 1+i%250)}
}

func (n *node) url(scheme string, port int) string {
	return fmt.Sprintf("%s://%s:%d", scheme, n.host, port)
}

// arguments returns a command line with which every etcd starts.
func (n *node) arguments(withTLS bool) []string {
	args := []string{"--name=a", "--data-dir=data", "--logger=zap"}
	scheme := "http"
	if withTLS {
		scheme = "https"
		for _, side := range []string{"--", "--peer-"} {
			args = append(args, side+"cert-file="+n.file("own.pem"), side+"key-file="+n.file("own-key.pem"), side+"trusted-ca-file="+n.ca.Path)
		}
	}
	peer := n.url(scheme, peerPort)
	client := n.url(scheme, clientPort)
	return append(args,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--listen-client-urls="+client, "--advertise-client-urls="+client)
}

func (n *node) command(ctx context.Context, program string, args, environ []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = n.dir
	cmd.Env = append([]string{"PATH=/nonexistent"}, environ...)
	return cmd
}

// wipe empties the node's directory.
func (n *node) wipe(t *testing.T) {
	t.Helper()
	n.dir = t.TempDir()
}

// result is how a run of etcdinit init has ended.
type result struct {
	status int
	log    string
	file   string // This is the content of configOut.
}

func (r result) String() string { return fmt.Sprintf("status %d\n%s\n%s", r.status, r.log, r.file) }

func (r result) mentions(text string) bool { return strings.Contains(r.log, text) }

// runInit runs etcdinit init with etcd's arguments. version may be "".
func (n *node) runInit(t *testing.T, version string, args, environ []string) result {
	t.Helper()
	own := []string{"init", "--timeout=30s", "--config-out=" + configOut, "--etcd-version=" + version}
	cmd := n.command(t.Context(), n.etcdinit, append(own, args...), environ)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	file, _ := os.ReadFile(filepath.Join(n.dir, configOut)) // A refusal writes none.
	return result{cmd.ProcessState.ExitCode(), string(out), string(file)}
}
