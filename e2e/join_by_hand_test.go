//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

const (
	joinsByItself = "etcd joins by itself"
	etcdServes    = "ready to serve client requests"
)

// newHandManaged makes hosts without a discovery source, whose members an operator adds. It starts nothing.
func newHandManaged(t *testing.T, version string, s shape) *stockUnits {
	t.Helper()
	s.family = "4"
	c := newCluster(t, s)
	c.ByAddress = true
	return &stockUnits{c, unitStyle{version: version}, map[*lab.Host]map[string]string{}, map[*lab.Host]*lab.Proc{}}
}

// bootStock bootstraps a cluster of these hosts with stock etcd.
func (u *stockUnits) bootStock(founders ...*lab.Host) {
	for _, h := range founders {
		u.install(h, founders, "new")
		u.start(h)
	}
	u.Healthy(founders...)
}

// announce adds the last of the members through the first, which has that on its disk afterwards.
func (u *stockUnits) announce(members []*lab.Host, flags ...string) {
	h := members[len(members)-1]
	u.change(members[0], append([]string{"add", h.Name, "--peer-urls", u.URL(h, 2380)}, flags...)...)
	u.install(h, members, "existing")
	members[0].Put("added", h.Name) // etcd syncs the commit index only with a later entry.
}

func (u *stockUnits) startPrefixed(h *lab.Host) *lab.Proc { return u.start(h, etcdinit, "exec", "--") }

// loseDiskInOutage acknowledges a write on two members. Then both stop, and the first loses its disk.
func (u *stockUnits) loseDiskInOutage(lost, other *lab.Host) {
	u.Healthy(lost, other)
	lost.Put("late", "acknowledged")
	u.procs[lost].Kill()
	u.procs[other].Kill()
	lost.Wipe("data")
}

// wantNoJoinUntil waits until the run has logged the text or has ended.
func (u *stockUnits) wantNoJoinUntil(run *lab.Proc, text string) {
	u.t.Helper()
	u.Eventually(text, 2*time.Minute, func() error {
		log := run.Log()
		require.NotContains(u.t, log, joinsByItself)
		if run.Running() && !strings.Contains(log, text) {
			return errors.New(log)
		}
		return nil
	})
}

// TestLaggingSurvivor: the only member that runs has been down since before the lost member first started.
func TestLaggingSurvivor(t *testing.T) {
	forEveryChange(t)
	t.Parallel()
	for _, version := range minors(lab.Newest) {
		t.Run(version, func(t *testing.T) {
			u := newHandManaged(t, version, shape{size: 3})
			lagging, informed, lost := u.hosts[0], u.hosts[1], u.hosts[2]
			u.bootStock(lagging, informed)
			u.announce(u.hosts)
			u.procs[lagging].Kill()
			u.start(lost)
			u.loseDiskInOutage(lost, informed)

			u.start(lagging)
			empty := u.startPrefixed(lost)
			u.wantNoJoinUntil(empty, "1 of 3 voters")
			assert.Contains(t, empty.Log(), informed.Name+": unreachable")

			u.start(informed)
			assert.Equal(t, 42, empty.Wait(time.Minute))
			u.Healthy(lagging, informed)
			assert.Equal(t, "acknowledged", lagging.Get("late"))
		})
	}
}

// TestReplayingSurvivor: a cluster has grown by learners. While its first member replays its log, it looks
// like a single voter that has just added the lost member.
func TestReplayingSurvivor(t *testing.T) {
	t.Parallel()
	u := newHandManaged(t, "3.5", shape{size: 3})
	u.oneByOne = true
	u.Setenv("ETCD_MAX_TXN_OPS", "200000")
	replaying, lost, informed := u.hosts[0], u.hosts[1], u.hosts[2]
	u.bootStock(replaying)
	u.announce(u.hosts[:2], "--learner")
	u.lengthenReplay(replaying)
	u.start(lost).WaitLog(etcdServes, 2*time.Minute)
	id := u.idOf(replaying, lost)
	u.change(replaying, "promote", id)
	u.add(u.hosts)
	replaying.Put("early", "on all")
	u.procs[replaying].Kill()
	u.loseDiskInOutage(lost, informed)

	survivor := u.start(replaying)
	survivor.WaitLog(`"added-peer-id":"`+id, 2*time.Minute)
	survivor.Signal(syscall.SIGSTOP)
	empty := u.startPrefixed(lost)
	throttle(survivor, 8*time.Second)
	u.wantNoJoinUntil(empty, "empty data directory")
	assert.Equal(t, 42, empty.Wait(time.Minute))

	u.start(informed)
	u.Healthy(replaying, informed)
	assert.Equal(t, "acknowledged", replaying.Get("late"))
}

// lengthenReplay writes entries that are slow to decode, because of a long branch that never runs.
func (u *stockUnits) lengthenReplay(h *lab.Host) {
	fromHost := grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return h.Dial(ctx, "tcp", addr) })
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{h.Endpoint()}, DialOptions: []grpc.DialOption{fromHost}, Logger: zap.NewNop(),
	})
	require.NoError(u.t, err)
	defer client.Close()
	unused := slices.Repeat([]clientv3.Op{clientv3.OpGet("k")}, 100_000)
	for range 30 {
		u.Eventually("a long transaction", time.Minute, func() error {
			_, err := client.Txn(u.t.Context()).Then(clientv3.OpPut("k", "")).Else(unused...).Commit()
			return err
		})
	}
}

// throttle lets a process run for a twentieth of the given time, as a small CPU limit would.
func throttle(p *lab.Proc, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		p.Signal(syscall.SIGSTOP)
		time.Sleep(95 * time.Millisecond)
		p.Signal(syscall.SIGCONT)
		time.Sleep(5 * time.Millisecond)
	}
}

// TestThirdVoterWaysOut: a voter that is really new waits while another is down. Each hint ends that wait.
func TestThirdVoterWaysOut(t *testing.T) {
	t.Parallel()
	added := func(u *stockUnits) {
		u.bootStock(u.hosts[:2]...)
		u.announce(u.hosts)
	}
	lateFounder := func(u *stockUnits) {
		for _, h := range u.hosts {
			u.install(h, u.hosts, "new")
		}
		u.start(u.hosts[0])
		u.start(u.hosts[1])
		u.Healthy(u.hosts[:2]...)
	}
	startVoter := func(u *stockUnits, waiting *lab.Proc) {
		u.start(u.hosts[1])
		waiting.WaitLog(joinsByItself, time.Minute)
	}
	startStock := func(u *stockUnits, waiting *lab.Proc) {
		third := u.hosts[2]
		waiting.Stop()
		hint := regexp.MustCompile(`with initial-cluster-state=(\w+) and initial-cluster=([\w=:/.,]+)`).FindStringSubmatch(waiting.Log())
		require.NotNil(u.t, hint)
		u.settings[third]["initial-cluster-state"] = hint[1]
		u.settings[third]["initial-cluster"] = hint[2]
		u.start(third).WaitLog(etcdServes, time.Minute)
		u.procs[third].Stop()
		u.startPrefixed(third)
	}
	for _, version := range minors(lab.Newest) {
		for name, tt := range map[string]struct {
			history func(*stockUnits)
			wayOut  func(*stockUnits, *lab.Proc)
		}{
			"added, the other voter starts":  {added, startVoter},
			"added, without etcdinit":        {added, startStock},
			"late founder, without etcdinit": {lateFounder, startStock},
		} {
			t.Run(version+"/"+name, func(t *testing.T) {
				t.Parallel()
				u := newHandManaged(t, version, shape{size: 3})
				first, down, third := u.hosts[0], u.hosts[1], u.hosts[2]
				tt.history(u)
				first.Put("before", "kept")
				u.procs[down].Kill()
				waiting := u.startPrefixed(third)
				u.wantNoJoinUntil(waiting, "without etcdinit")
				tt.wayOut(u, waiting)
				u.Healthy(first, third)
				assert.Equal(t, "kept", third.Get("before"))
			})
		}
	}
}

// TestAddedByHandBetweenRegions: the requests about the log fit into a round, without a leader and with one.
func TestAddedByHandBetweenRegions(t *testing.T) {
	t.Parallel()
	u := newHandManaged(t, lab.Newest, shape{size: 3, tls: true})
	u.Spread(u.hosts, 300*time.Millisecond)
	u.Setenv("ETCD_HEARTBEAT_INTERVAL", "300")
	u.Setenv("ETCD_ELECTION_TIMEOUT", "3000")
	u.bootStock(u.hosts[0])
	u.growByVoters(strings.NewReplacer())
}

// TestAddedByHandBehindNAT: each peer URL has an address that its own host neither has nor reaches.
func TestAddedByHandBehindNAT(t *testing.T) {
	t.Parallel()
	u := newHandManaged(t, lab.Newest, shape{size: 3})
	u.Require("iptables")
	var pairs []string
	for i, h := range u.hosts {
		public := fmt.Sprint("203.0.113.", i+1)
		pairs = append(pairs, u.URL(h, 2380), "http://"+public+":2380")
		for _, from := range u.hosts {
			from.MustRun("ip", "route", "add", public, "via", u.dns.Addr4().String())
			if from != h {
				from.MustRun("iptables", "-t", "nat", "-A", "OUTPUT", "-d", public, "-j", "DNAT", "--to-destination", h.Addr4().String())
			}
		}
	}
	toPublic := strings.NewReplacer(pairs...)
	u.install(u.hosts[0], u.hosts[:1], "new")
	u.advertise(u.hosts[0], toPublic)
	u.start(u.hosts[0])
	u.growByVoters(toPublic)
}

func (u *stockUnits) advertise(h *lab.Host, peerURLs *strings.Replacer) {
	for _, key := range []string{"initial-cluster", "initial-advertise-peer-urls"} {
		u.settings[h][key] = peerURLs.Replace(u.settings[h][key])
	}
}

// growByVoters adds the other hosts to the first, one at a time.
func (u *stockUnits) growByVoters(peerURLs *strings.Replacer) {
	for size := 2; size <= len(u.hosts); size++ {
		h := u.hosts[size-1]
		u.change(u.hosts[0], "add", h.Name, "--peer-urls", peerURLs.Replace(u.URL(h, 2380)))
		u.install(h, u.hosts[:size], "existing")
		u.advertise(h, peerURLs)
		began := time.Now()
		u.startPrefixed(h).WaitLog(joinsByItself, time.Minute)
		u.t.Logf("etcd starts on %s after %v", h.Name, time.Since(began))
		u.Healthy(u.hosts[:size]...)
	}
}

// TestTwoAddedByHandAtOnce: neither of two new members waits for the other.
func TestTwoAddedByHandAtOnce(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		founders int
		learners bool
	}{"learners beside one": {1, true}, "voters beside two": {2, false}, "voters beside three": {3, false}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := newHandManaged(t, lab.Newest, shape{size: tt.founders + 2})
			u.Setenv("ETCD_MAX_LEARNERS", "2")
			u.Setenv("ETCD_STRICT_RECONFIG_CHECK", "false")
			u.bootStock(u.hosts[:tt.founders]...)
			added := u.hosts[tt.founders:]
			for _, h := range added {
				u.change(u.hosts[0], "add", h.Name, "--peer-urls", u.URL(h, 2380), fmt.Sprint("--learner=", tt.learners))
				u.install(h, u.hosts, "existing")
			}
			for _, h := range added {
				u.startPrefixed(h)
			}
			for _, h := range added {
				u.procs[h].WaitLog(etcdServes, time.Minute)
				assert.Contains(t, u.procs[h].Log(), joinsByItself)
			}
		})
	}
}
