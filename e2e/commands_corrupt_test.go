//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

var (
	// hashCommand matches the command in the hints for a CORRUPT alarm.
	hashCommand = regexp.MustCompile(`etcdctl endpoint hashkv(?: --\S+)*`)
	// printedHash matches the line of one member in that command's output.
	printedHash = regexp.MustCompile(`(?m):2379, (\d+)`)
)

// TestCorruptHintsShowTheHashes runs the command that decides whose data is discarded, in a cluster with
// a password. One of the two voters has a wrong value. The third member is a learner, or is down.
func TestCorruptHintsShowTheHashes(t *testing.T) {
	t.Parallel()
	const user = "root:example"
	for _, version := range minors(lab.Newest) {
		for _, third := range []string{"learner", "down"} {
			t.Run(version+"/"+third, func(t *testing.T) {
				c := newCluster(t, shape{size: 3, family: "4"})
				c.Dnsmasq(c.dns, c.zone)
				c.init()
				procs := c.start(version)
				first, wrong, last := c.hosts[0], c.hosts[1], c.hosts[2]
				first.Put("greeting", "right")
				c.SameHash(c.hosts...)
				procs[1].Stop()
				spoil(t, wrong.Path("data/member/snap/db"), "right", "wrong")
				wrong.Etcd(version, "--config-file", "run.yaml")
				c.Healthy(c.hosts...)

				procs[2].Kill()
				last.Wipe("data", "run.yaml")
				waits := c.joinArgs("replace", atOnce)
				if third == "learner" {
					last.MustRun(etcdinit, waits...)
					last.Etcd(version, "--config-file", "run.yaml")
					c.wantEntry(first, last, "learner")
					waits = []string{"promote", "--wait", "--config-file", "etcd.yaml"}
				}
				c.hasLeader(first)
				raiseCorruptAlarm(t, first)
				first.Etcdctl("user", "add", user)
				first.Etcdctl("user", "grant-role", "root", "root")
				first.Etcdctl("auth", "enable")
				c.Setenv("ETCDCTL_USER", user)

				waiting := last.Start(etcdinit, waits...)
				waiting.WaitLog("hashkv", time.Minute)
				waiting.Kill()
				members := first.WantStatus(34, etcdinit, "members", "--config-file", "etcd.yaml", "--size", "3")
				for _, message := range []string{waiting.Log(), output(members)} {
					command := hashCommand.FindString(message)
					require.NotEmpty(t, command, message)
					assert.NotEqual(t, c.hashAsPrinted(first, version, command), c.hashAsPrinted(wrong, version, command))
					assert.Contains(t, message, command+" on each running voter")
				}
			})
		}
	}
}

// raiseCorruptAlarm raises the alarm as etcd's periodic check does. etcdctl has no command for that.
func raiseCorruptAlarm(t *testing.T, h *lab.Host) {
	t.Helper()
	request := fmt.Sprintf(`{"action":"ACTIVATE","memberID":"%d","alarm":"CORRUPT"}`, h.Members()[0].ID)
	resp, err := post(t.Context(), h.HTTP(nil), h.Endpoint()+"/v3/maintenance/alarm", request)
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
}

// hashAsPrinted runs a printed command on a voter, and returns the one hash in its output.
func (c *cluster) hashAsPrinted(h *lab.Host, version, command string) string {
	c.t.Helper()
	out := h.MustRun("/bin/sh", "-c", c.path(version)+command)
	hashes := printedHash.FindAllStringSubmatch(out, -1)
	require.Len(c.t, hashes, 1, out)
	return hashes[0][1]
}
