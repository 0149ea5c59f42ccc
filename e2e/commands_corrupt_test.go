//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

const rightValue = "balance=100"

var (
	// printedCommand matches a command in the output of etcdinit members.
	printedCommand = regexp.MustCompile(`(?m)^ {2}\S.*$`)
	// printedHash matches the line of one member in the output of etcdctl endpoint hashkv.
	printedHash = regexp.MustCompile(`(?m):2379, (\d+)`)
)

// TestCorruptMemberIsRepaired follows only what the commands print, after etcd's own check has raised the alarm.
// If the leader is corrupt, that alarm names a follower or nobody.
func TestCorruptMemberIsRepaired(t *testing.T) {
	t.Parallel()
	for _, version := range someMinors(lab.Since("3.5"), lab.Since("3.5")...) {
		for _, role := range []string{"follower", "leader"} {
			t.Run(version+"/"+role, func(t *testing.T) {
				c, procs := newCheckedCluster(t, version, role == "leader")
				i := slices.IndexFunc(c.hosts, func(h *lab.Host) bool { return leads(t, h) == (role == "leader") })
				corrupt, intact := c.hosts[i], c.hosts[(i+1)%3]
				c.overwriteValue(corrupt, "balance=999")
				c.awaitCorruptAlarm()

				refusal := intact.WantStatus(34, etcdinit, removeArgs(intact.Name)...)
				assert.Contains(t, refusal.Stderr, "the data of "+corrupt.Name+" differs")
				require.Len(t, intact.Members(), 3)

				report := corrupt.WantStatus(34, etcdinit, "members", "--config-file", "etcd.yaml", "--size", "3").Stdout
				assert.Regexp(t, `(?m)^`+corrupt.Name+` +differs `, report)
				commands := printedCommand.FindAllString(report, -1)
				require.Len(t, commands, 1, report)
				removed := corrupt.MustRun("/bin/sh", "-c", c.path(version)+commands[0])
				assert.Contains(t, removed, "the CORRUPT alarm is cleared")
				intact.Put("after", "the repair")

				require.Contains(t, removed, "restart its etcd")
				c.rejoinAsPrinted(corrupt, procs[i], version)

				runMembers(c, intact, 0)
				for _, h := range c.hosts {
					assert.Equal(t, rightValue, h.Get("account"), h.Name)
					assert.Equal(t, "the repair", h.Get("after"), h.Name)
				}
			})
		}
	}
}

func TestTwoCorruptMembersAreNotRemoved(t *testing.T) {
	t.Parallel()
	for _, version := range someMinors(lab.Since("3.5"), lab.Since("3.5")...) {
		t.Run(version, func(t *testing.T) {
			c, _ := newCheckedCluster(t, version, false /* tls */)
			first := c.hosts[0]
			c.overwriteValue(c.hosts[1], "balance=888")
			c.overwriteValue(c.hosts[2], "balance=999")
			c.awaitCorruptAlarm()

			report := first.WantStatus(34, etcdinit, "members", "--config-file", "etcd.yaml", "--size", "3").Stdout
			assert.Contains(t, report, "no majority of the voters has the same data")
			assert.NotRegexp(t, printedCommand, report)
			for _, name := range []string{"m1", "m2", "m3", "already-removed"} {
				assert.Contains(t, first.WantStatus(34, etcdinit, removeArgs(name)...).Stderr, "no majority")
			}

			assert.Len(t, first.Members(), 3)
			assert.Contains(t, first.Etcdctl("alarm", "list"), "CORRUPT")
		})
	}
}

// TestCorruptAlarmIsClearedOnceTheMemberIsGone covers a repair that was interrupted after the removal, and a
// corrupt member that has stopped.
func TestCorruptAlarmIsClearedOnceTheMemberIsGone(t *testing.T) {
	t.Parallel()
	for _, gone := range []string{"removed", "down"} {
		t.Run(gone, func(t *testing.T) {
			c, procs := newCheckedCluster(t, lab.Newest, false /* tls */)
			first, corrupt := c.hosts[0], c.hosts[2]
			c.moveLeader(first)
			c.overwriteValue(corrupt, "balance=999")
			c.awaitCorruptAlarm()
			if gone == "removed" {
				c.remove(corrupt)
			}
			procs[2].Kill()

			assert.Contains(t, first.MustRun(etcdinit, removeArgs("--dry-run", corrupt.Name)...), "the CORRUPT alarm would be cleared")
			assert.Contains(t, first.Etcdctl("alarm", "list"), "CORRUPT")
			assert.Contains(t, first.MustRun(etcdinit, removeArgs(corrupt.Name)...), "the CORRUPT alarm is cleared")

			assert.Len(t, first.Members(), 2)
			first.Put("after", "the repair")
			assert.Equal(t, rightValue, first.Get("account"))
		})
	}
}

// rejoinAsPrinted restarts a removed member, and follows the commands of the refusal.
func (c *cluster) rejoinAsPrinted(h *lab.Host, etcd *lab.Proc, version string) {
	c.t.Helper()
	etcd.Wait(time.Minute)
	h.WantStatus(43, etcdinit, c.initArgs("--report", "report.json")...)
	for _, command := range c.commandsOf(h) {
		c.runAsPrinted(h, version, command)
	}
}

func removeArgs(more ...string) []string {
	return append([]string{"members", "remove", "--config-file", "etcd.yaml", "--size", "3"}, more...)
}

// newCheckedCluster starts three members with etcd's periodic corruption check, and writes rightValue.
func newCheckedCluster(t *testing.T, version string, tls bool) (*cluster, []*lab.Proc) {
	t.Helper()
	check := fmt.Sprintf("corrupt-check-time: %d\n", 3*time.Second)
	if version == "3.5" {
		check = "experimental-" + check
	}
	c := newCluster(t, shape{size: 3, family: "4", tls: tls, extra: check})
	c.Dnsmasq(c.dns, c.zone)
	c.init()
	procs := c.start(version)
	c.hasLeader(c.hosts[0])
	c.hosts[0].Put("account", rightValue)
	c.SameHash(c.hosts...)
	return c, procs
}

// overwriteValue replaces rightValue in the database of a running etcd, so that the member keeps its role. It
// repeats that until the member's hash changes, because etcd may not have written the value yet.
func (c *cluster) overwriteValue(h *lab.Host, wrong string) {
	c.t.Helper()
	c.overwrite(h, rightValue, wrong)
}

// overwrite replaces bytes in the keys of a running member.
func (c *cluster) overwrite(h *lab.Host, right, wrong string) {
	c.t.Helper()
	db, err := os.OpenFile(h.Path("data/member/snap/db"), os.O_WRONLY, 0)
	require.NoError(c.t, err)
	before := h.Etcdctl("endpoint", "hashkv")
	c.Eventually("a wrong value on "+h.Name, time.Minute, func() error {
		for _, at := range regexp.MustCompile(regexp.QuoteMeta(right)).FindAllStringIndex(h.Read("data/member/snap/db"), -1) {
			if _, err := db.WriteAt([]byte(wrong), int64(at[0])); err != nil {
				return err
			}
		}
		if h.Etcdctl("endpoint", "hashkv") == before {
			return errors.New("its hash has not changed")
		}
		return nil
	})
	require.NoError(c.t, db.Close())
}

func (c *cluster) awaitCorruptAlarm() {
	c.t.Helper()
	c.Eventually("a CORRUPT alarm", time.Minute, func() error {
		if r := c.hosts[0].TryEtcdctl("alarm", "list"); !strings.Contains(r.Stdout, "CORRUPT") {
			return errors.New("alarm list prints: " + output(r))
		}
		return nil
	})
}

// TestCorruptHintsShowTheHashes follows the hints of a node that waits for the alarm to end, in a cluster with
// a password. One of the two voters has a wrong value. The third member is a learner, or is down.
func TestCorruptHintsShowTheHashes(t *testing.T) {
	t.Parallel()
	const user = "root:example"
	for _, version := range minors(lab.Newest) {
		for _, third := range []string{"learner", "down"} {
			t.Run(version+"/"+third, func(t *testing.T) {
				c := newCluster(t, shape{size: 3, family: "4", extra: "bcrypt-cost: 4\n"}) // etcdctl allows a login only two seconds.
				c.Dnsmasq(c.dns, c.zone)
				c.init()
				procs := c.start(version)
				first, wrong, last := c.hosts[0], c.hosts[1], c.hosts[2]
				first.Put("greeting", "right")
				c.SameHash(c.hosts...)
				procs[1].Stop()
				spoil(t, wrong.Path("data/member/snap/db"), "wrong")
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
				waiting.WaitLog("CORRUPT", time.Minute)
				waiting.WaitLog("run etcdinit members", time.Minute)
				report := first.WantStatus(34, etcdinit, "members", "--config-file", "etcd.yaml", "--size", "3").Stdout
				if third == "learner" {
					const byHand = "etcdctl endpoint hashkv"
					assert.Contains(t, report, "m1 "+c.hashAsPrinted(first, version, byHand)+", m2 "+c.hashAsPrinted(wrong, version, byHand))
					assert.Contains(t, report, "no majority")
					return
				}
				assert.Contains(t, report, "m3 is not healthy")
			})
		}
	}
}

// raiseCorruptAlarm raises the alarm as etcd's periodic check does. etcdctl has no command for that.
func raiseCorruptAlarm(t *testing.T, h *lab.Host) {
	t.Helper()
	raiseAlarm(t, h, "CORRUPT", h.Members()[0].ID)
}

func raiseAlarm(t *testing.T, h *lab.Host, kind string, member uint64) {
	t.Helper()
	request := fmt.Sprintf(`{"action":"ACTIVATE","memberID":"%d","alarm":%q}`, member, kind)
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
