//go:build e2e

package torture

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/testkit/ci"
)

// TestTortureMissedStart plays that task alone, for a third and a fourth voter.
func TestTortureMissedStart(t *testing.T) {
	ci.OnlyIn(t, ci.Torture)
	need(t)
	for seed := uint64(1); seed <= 4; seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Parallel()
			s := newSite(t, seed)
			defer func() { t.Log(strings.Join(s.steps, "\n")) }()
			s.bootstrap()
			if seed%2 == 1 {
				s.perform(task{name: "remove", do: s.remove})
			}
			s.perform(task{name: "missed start", do: s.missStart})
		})
	}
}

// missStart adds a voter whose first start a minority misses. It then loses its disk in a power failure,
// after which that minority boots first.
func (s *site) missStart() {
	s.bootMembers()
	s.check()
	others := slices.Clone(s.members)
	s.removeFailedLearner(others)
	m := s.newMachine()
	s.members = append(s.members, m)
	s.configure(m, "existing")
	s.addByHand(others, m, false)
	lagging := shuffled(s, others)[:len(others)/2]
	for _, voter := range others { // etcd syncs the commit index only with a later entry.
		s.await("a write through "+voter.Name, func() bool { return s.write(voter, requestLimit) })
	}
	s.commitAndKill(lagging...)

	printed := &etcdList{slices.Clone(s.members), "existing"}
	m.firstStart = printed
	m.stock = 2*len(s.up()) < len(s.members) // etcdinit would wait, and advise this.
	s.start(m, longTimeout)
	s.check()
	m.stock = false

	s.kill(s.members...)
	s.wipe(m)
	for _, voter := range lagging {
		s.start(voter, longTimeout)
	}
	m.firstStart = printed
	m.ends = 0
	s.start(m, shortTimeout)
	s.await(m.Name+" ends two runs", func() bool {
		if exists(filepath.Join(m.dataDir, "member", "wal")) {
			s.fail("%s has started with an empty disk beside %s, which missed its first start", m.Name, names(lagging))
		}
		return m.proc == nil || m.ends > 1
	})
	s.kill(m)
	m.firstStart = nil
	s.bootMembers(m)
	s.joinByHand(m)
}
