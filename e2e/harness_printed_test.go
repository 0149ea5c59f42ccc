//go:build e2e

package e2e

import (
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// commandsOf are the commands of the refusal in a run's --report.
func (c *cluster) commandsOf(h *lab.Host) []string {
	c.t.Helper()
	var refusal struct {
		Commands []string `json:"commands"`
	}
	h.ReadJSON("report.json", &refusal)
	return refusal.Commands
}

// path adds the directories of etcd and etcdinit to a shell's PATH. Only the server of the
// pre-release is built, so it gets the clients of the newest release.
func (c *cluster) path(version string) string {
	dirs := []string{filepath.Dir(c.Tool("etcd-" + version + "/etcd"))}
	if version == lab.Prerelease {
		dirs = append(dirs, filepath.Dir(c.Tool(lab.NewestEtcd+"/etcdctl")))
	}
	dirs = append(dirs, filepath.Dir(etcdinit))
	return "PATH=" + strings.Join(dirs, ":") + ":$PATH; "
}

// runAsPrinted runs a command exactly as it was printed, with etcd's and etcdinit's programs in PATH. It
// returns the process if it runs in the background.
func (c *cluster) runAsPrinted(h *lab.Host, version, command string) *lab.Proc {
	c.t.Helper()
	if background, ok := strings.CutSuffix(command, " &"); ok {
		p := h.Start("/bin/sh", "-c", c.path(version)+"exec "+background)
		if version == "3.4" {
			p.WaitLog("client requests on", 20*time.Second) // with and without TLS
		} else {
			p.WaitLog("serving client traffic", 20*time.Second)
		}
		return p
	}
	h.MustRun("/bin/sh", "-c", c.path(version)+command)
	return nil
}
