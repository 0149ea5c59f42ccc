//go:build e2e

package clients

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// memberKey is what a node of Patroni publishes in etcd.
type memberKey struct {
	node     *lab.Host
	State    string
	Timeline int
	Location int64 `json:"xlog_location"`
}

func compareLocations(a, b memberKey) int { return cmp.Compare(a.Location, b.Location) }

// printed returns code that "Restore under Patroni" must contain.
func (p *patroni) printed(code string) string {
	p.t.Helper()
	return pagetest.ReadSection(p.t, p.page.Path+"#restore-under-patroni").Inline(code)
}

// takeRestoreSteps follows "Restore under Patroni" on the nodes that can boot. It reads no log.
// It returns the keys from which it chose the leader.
func (p *patroni) takeRestoreSteps(nodes []*lab.Host) []memberKey {
	for _, h := range nodes {
		if !p.daemons[h].Running() {
			p.boot(h)
		}
	}
	primary := p.stopPrimaryLast(nodes)
	p.restoreEtcd()
	p.awaitHold()

	for _, h := range nodes {
		p.startOn(h)
	}
	keys := p.awaitReplay(nodes)
	chosen := chooseLeader(keys, primary)
	p.withKeys(strings.ReplaceAll(p.printed(`etcdctl put "$KEYS/leader" NAME`), "NAME", chosen.node.Name))
	p.awaitNewTimeline(chosen, len(nodes))
	return keys
}

// stopPrimaryLast stops Patroni, and returns the node that still accepted writes, or nil.
func (p *patroni) stopPrimaryLast(nodes []*lab.Host) (primary *lab.Host) {
	p.printed("systemctl stop patroni")
	for _, h := range nodes {
		if p.query(h, "SELECT pg_is_in_recovery()").Stdout == "f\n" {
			primary = h
			continue
		}
		p.stopOn(h)
	}
	if primary != nil {
		p.stopOn(primary)
	}
	return primary
}

// holdBlock returns the block that gives the leader key to nobody.
func (p *patroni) holdBlock(scope string) string {
	return strings.ReplaceAll(p.page.Block("patroni-hold"), "SCOPE", scope)
}

func (p *patroni) hold(scope string) lab.Result {
	return p.operator.Run("sh", "-c", p.asRoot()+p.holdBlock(scope))
}

func (p *patroni) awaitHold() {
	var result lab.Result
	p.poll("the expiry of the restored member keys", func() error {
		result = p.hold("life")
		if result.Status != 0 {
			return errors.New(result.Stdout + result.Stderr)
		}
		return nil
	})
	require.Regexp(p.t, `^OK\n(\d\n){4}$`, result.Stdout)
}

// withKeys runs a command with the variable that the block has left in the reader's shell.
func (p *patroni) withKeys(command string) string {
	assignment, _, _ := strings.Cut(p.holdBlock("life"), "\n")
	return p.shell(assignment + "\n" + command)
}

// memberKeys returns a key for each node. It has no state if the node has published none.
func (p *patroni) memberKeys(nodes []*lab.Host) []memberKey {
	lines := strings.Split(p.withKeys(p.printed(`etcdctl get --prefix "$KEYS/members/"`)), "\n")
	keys := make([]memberKey, len(nodes))
	for i, h := range nodes {
		keys[i].node = h
		if at := slices.Index(lines, "/service/life/members/"+h.Name); at >= 0 {
			require.NoError(p.t, json.Unmarshal([]byte(lines[at+1]), &keys[i]))
		}
	}
	return keys
}

// awaitReplay waits until every node runs with a timeline, and no position has changed for 30 seconds.
func (p *patroni) awaitReplay(nodes []*lab.Host) (keys []memberKey) {
	isStarting := func(key memberKey) bool { return key.State != "running" || key.Timeline == 0 }
	var changed time.Time
	p.poll("the end of the replay", func() error {
		if current := p.memberKeys(nodes); !slices.Equal(current, keys) {
			keys = current
			changed = time.Now()
		}
		if slices.ContainsFunc(keys, isStarting) || time.Since(changed) < 30*time.Second {
			return fmt.Errorf("the members are %+v", keys)
		}
		return nil
	})
	return keys
}

// chooseLeader chooses as a reader who knows only the primary that still accepted writes, if there was one.
func chooseLeader(keys []memberKey, primary *lab.Host) memberKey {
	for _, key := range keys {
		if key.node == primary {
			return key
		}
	}
	return slices.MaxFunc(keys, func(a, b memberKey) int {
		return cmp.Or(cmp.Compare(a.Timeline, b.Timeline), compareLocations(a, b))
	})
}

// awaitNewTimeline repeats patronictl list until the chosen member leads, and size members have its next timeline.
func (p *patroni) awaitNewTimeline(chosen memberKey, size int) {
	list := strings.ReplaceAll(p.page.Block("patroni-list"), "/etc/patroni/config.yml", "patroni.yaml")
	leads := regexp.MustCompile(chosen.node.Name + ".*Leader")
	onTimeline := regexp.MustCompile(fmt.Sprintf(`(running|streaming) +\| +%d \|`, chosen.Timeline+1))
	p.poll("a leader on a new timeline", func() error {
		table := chosen.node.Run("sh", "-ec", list)
		if !leads.MatchString(table.Stdout) || len(onTimeline.FindAllString(table.Stdout, -1)) != size {
			return errors.New(table.Stdout + table.Stderr)
		}
		return nil
	})
}

// lastPrimaryInLogs returns the name of the node that has most recently logged that it leads, or "".
// Each line begins with its time.
func (p *patroni) lastPrimaryInLogs() (name string) {
	messages := []string{
		p.printed("the leader with the lock"),
		// If etcd is lost just after a failover, the new primary has logged only one of these.
		p.printed("promoted self to leader"),
		p.printed("acquired session lock as a leader"),
	}
	leading := regexp.MustCompile(strings.Join(messages, "|"))
	var newest string
	for h := range p.daemons {
		for line := range strings.Lines(p.log(h)) {
			if leading.MatchString(line) && line > newest {
				newest = line
				name = h.Name
			}
		}
	}
	return name
}
