//go:build e2e

package clients

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// The power fails after a failover, and etcd loses all disks. The snapshot names the former primary, which
// also has the highest WAL position. Patroni logs only warnings, as it does with Autobase.
func TestPatroniAfterPowerFailure(t *testing.T) {
	for _, test := range []struct {
		name             string
		lastPrimaryBoots bool
	}{
		{name: "all hosts boot", lastPrimaryBoots: true},
		{name: "the last primary stays down"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t)
			c.startWithAuth()
			c.requireManualRestore()
			p := startPatroni(c, 3, "WARNING")
			p.configure(`{"synchronous_mode": true, "loop_wait": 2, "postgresql": {"use_pg_rewind": true}}`)
			p.check("bootstrap")
			p.awaitSynchronousWrite()
			c.saveSnapshot()
			p.configure(`{"mark": "newer than the snapshot"}`)

			formerPrimary := p.primary()
			p.crashWithUnsentWAL(formerPrimary)
			p.awaitSynchronousWrite()
			lastPrimary := p.primary()
			p.powerOff(lastPrimary)
			for _, h := range p.booted() {
				p.powerOff(h)
			}
			c.loseAllDisks()
			require.Empty(t, p.lastPrimaryInLogs())

			remaining := p.nodes
			if !test.lastPrimaryBoots {
				remaining = p.nodesExcept(lastPrimary)
			}
			keys := p.takeRestoreSteps(remaining)

			assert.Equal(t, formerPrimary.Name, slices.MaxFunc(keys, compareLocations).node.Name, "the host that an election would choose")
			assert.Contains(t, c.shell("etcdctl get /service/life/config"), "newer than the snapshot")
			assert.NotZero(t, p.hold("life").Status, "a second paste would demote the primary")
			assert.NotZero(t, p.hold("misspelled").Status, "a wrong scope would leave the old keys")
			p.check("restore")
		})
	}
}

// awaitSynchronousWrite waits for a commit that a replica has confirmed. That replica has all earlier rows too.
func (p *patroni) awaitSynchronousWrite() {
	primary := p.primary()
	p.poll("a synchronous replica", func() error {
		name := p.query(primary, "SELECT application_name FROM pg_stat_replication WHERE sync_state = 'sync'").Stdout
		// Only a replica in this key may take over.
		key := p.shell("etcdctl get /service/life/sync")
		if name == "" || !strings.Contains(key, strings.TrimSpace(name)) {
			return errors.New(name + key)
		}
		return nil
	})
	p.awaitWrite()
}

// crashWithUnsentWAL lets the primary write WAL that no replica receives, cuts its power, and waits for the failover.
func (p *patroni) crashWithUnsentWAL(primary *lab.Host) {
	// If the primary could still report its WAL position to etcd, the replicas would lag too far to take over.
	others := slices.Concat(p.nodesExcept(primary), p.hosts)
	for _, h := range others {
		h.Drop(primary)
	}
	result := p.query(primary, "SELECT pg_logical_emit_message(false, 'unsent', ''), pg_switch_wal() FROM generate_series(1, 3)")
	require.Zero(p.t, result.Status, result.Stderr)
	p.powerOff(primary)
	p.awaitWrite()
	for _, h := range others {
		h.Heal()
	}
}

func (p *patroni) nodesExcept(node *lab.Host) []*lab.Host {
	return slices.DeleteFunc(slices.Clone(p.nodes), func(h *lab.Host) bool { return h == node })
}
