//go:build e2e

package torture

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/base/phrase"
	"github.com/etcdinit/etcdinit/internal/testkit/ci"
)

const (
	defaultHistories  = "100"
	parallelHistories = 10
	tasksPerHistory   = 8
	maxMembers        = 5
)

// listStyle is how an operator maintains etcd's initial-cluster.
type listStyle string

const (
	neverUpdated listStyle = "never updated" // the first members, and the node itself
	asJoined     listStyle = "as each join left it"
	onlySelf     listStyle = "only the node itself"
)

// site is the world of one operator history: a cluster behind the bare prefix, the machines that have
// left it, and a second cluster on their addresses.
//
// One goroutine plays it. Each task ends in a state that does not depend on timing, and has its own
// random numbers, so that a seed gives the same tasks on every run.
type site struct {
	*lab.Lab
	t     *testing.T
	rng   *rand.Rand
	began time.Time
	steps []string
	seen  map[string]int // how often each task and each outcome occurred

	version   string
	style     listStyle
	state     string // the initial-cluster-state of all nodes; if empty, each keeps that of its first start
	replace   bool   // whether the nodes have --if-running=replace
	restore   bool   // whether the nodes have --restore-snapshot, from the first snapshot on
	ext4      bool   // whether the disks can hang; otherwise they are a ramfs, which is faster
	etcdExtra string // more lines of etcd.yaml
	location  string // of the snapshots

	machines []*machine
	founders []*machine
	members  []*machine
	retired  []*machine // removed from the cluster and switched off, with their disks
	learner  *machine   // was added and has never started, or nil; a node with replace may have removed it
	second   secondCluster

	clusterID uint64   // zero until a new or restored cluster has answered
	writes    int      // attempts, which number the keys
	acked     []string // the keys that the cluster must have
	saved     *savedSnapshot
	over      bool // a disaster has ended in a stop
}

// TestTortureHistories plays seeded operator histories. operator_check_test.go has the checks.
func TestTortureHistories(t *testing.T) {
	ci.OnlyIn(t, ci.Torture)
	text := cmp.Or(os.Getenv("ETCDINIT_TORTURE_HISTORIES"), defaultHistories)
	need(t)
	list := parseSeeds(t, "ETCDINIT_TORTURE_HISTORIES", text)
	var mu sync.Mutex
	seen := map[string]int{}
	failed := 0
	var running sync.WaitGroup
	slots := make(chan struct{}, parallelHistories)
	for _, seed := range list {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			var s *site
			passed := t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
				s = newSite(t, seed)
				defer s.print(seed, len(list) == 1)
				s.play(seed)
			})
			mu.Lock()
			defer mu.Unlock()
			if !passed {
				failed++
			} else if s != nil {
				for what, n := range s.seen {
					seen[what] += n
				}
			}
		})
	}
	running.Wait()
	t.Logf("torture: %d operator histories, %d with findings; the others had %s",
		len(list), failed, strings.TrimPrefix(fmt.Sprint(seen), "map"))
	if len(list) >= 100 && failed == 0 {
		for _, what := range []string{
			"takeover", "list leads elsewhere", "replaced", "refused", "moved aside", "restored", "not restored",
			"late mounts", "new machine first", "old machine first", "failed join", "without settings",
			"hung disk", "small MTU", "stuck voter removed", "removal refused", "missed start",
		} {
			if seen[what] == 0 {
				t.Errorf("the run shows too little: no history had %q", what)
			}
		}
	}
}

func newSite(t *testing.T, seed uint64) *site {
	t.Helper()
	s := &site{Lab: lab.New(t), t: t, rng: rand.New(rand.NewPCG(seed, 0)), began: time.Now(), seen: map[string]int{}}
	s.location = t.TempDir() + "/"
	s.OmitLogs = true
	s.Require("unshare", "umount", "fsfreeze", "iptables")
	s.version = pick(s, lab.Versions())
	s.style = pick(s, []listStyle{neverUpdated, asJoined, onlySelf})
	s.state = pick(s, []string{"new", "new", "existing", ""})
	s.replace = !s.chance(3)
	s.restore = s.chance(2)
	// The strict check delays each change of the members by five seconds, so most histories go without it.
	strict := s.chance(4)
	snapshotCount := pick(s, []int{20, 10000})
	s.etcdExtra = fmt.Sprintf("strict-reconfig-check: %t\nsnapshot-count: %d\n", strict, snapshotCount)
	s.ext4 = s.chance(2)
	s.note("etcd %s, lists: %s, state: %q, replace: %t, restore: %t, strict-reconfig-check: %t, snapshot-count: %d",
		s.version, s.style, s.state, s.replace, s.restore, strict, snapshotCount)
	return s
}

// task is something that an operator does or suffers.
type task struct {
	name     string
	weight   int
	possible bool
	do       func()
}

func (s *site) tasks() []task {
	// A stale list matters most if it leads to the second cluster, so the weights favour that state.
	listed := slices.ContainsFunc(s.members, func(m *machine) bool { return len(except(m.list, s.retired...)) < len(m.list) })
	return []task{
		{"add", 2 * (maxMembers - len(s.members)), true, s.add},
		{"remove", 2 * (len(s.members) - 1), len(s.members) > 2, s.remove},
		{"new machine first", 2, len(s.members) < maxMembers, func() { s.replaceMachine(true) }},
		{"old machine first", 1, len(s.members) > 2, func() { s.replaceMachine(false) }},
		{"failed join", 2, s.learner == nil, s.failJoin},
		{"missed start", 3, len(s.members) < maxMembers, s.missStart},
		{"late mounts", 4, s.restore, s.lateMounts},
		{"switch off", 2, len(s.expendable()) > 0, func() { s.commitAndKill(pick(s, s.expendable())) }},
		{"crash", 2, true, s.crash},
		{"lost disk", 5 + 15*len(s.misled()), len(s.expendable()) > 0, s.loseDisk},
		{"retired machine", 6, len(s.retired) > 0, s.bootRetired},
		{"takeover", 3, len(s.retired) > 0, s.takeOver},
		{"takeover", 9, listed, s.takeOver},
		{"commands", 2 + len(s.second.machines), true, s.dailyCommands},
		{"hung disk", 6, s.ext4 && len(s.members) > 2, s.hangDisk},
		{"small MTU", 2, len(s.members) > 2, s.dropLargePackets},
		{"snapshot", 2, s.restore, s.save},
		{"disaster", 2, s.saved != nil, s.disaster},
	}
}

func (s *site) play(seed uint64) {
	s.bootstrap()
	for i := uint64(1); i <= tasksPerHistory && !s.over; i++ {
		s.rng = rand.New(rand.NewPCG(seed, i))
		var choices []task
		for _, t := range s.tasks() {
			if t.possible {
				choices = append(choices, slices.Repeat([]task{t}, t.weight)...)
			}
		}
		s.perform(pick(s, choices))
	}
	if s.restore && !s.over {
		s.rng = rand.New(rand.NewPCG(seed, tasksPerHistory+1))
		if s.saved == nil || !s.chance(3) {
			s.perform(task{name: "snapshot", do: s.save})
		}
		s.perform(task{name: "disaster", do: s.disaster})
	}
}

func (s *site) perform(t task) {
	s.note("== %s (members: %s; off: %s; second cluster: %s)", t.name, names(s.members), names(s.down()), names(s.second.machines))
	s.seen[t.name]++
	t.do()
	if !s.over {
		s.check()
	}
	for _, m := range s.machines {
		m.defaultWait = false
		s.setUptime(m, longUptime)
	}
}

// bootstrap starts three members at once, or grows the cluster from one member as kubeadm does.
func (s *site) bootstrap() {
	s.founders = []*machine{s.newMachine()}
	if s.style == neverUpdated || (s.style == onlySelf && s.chance(2)) {
		s.founders = append(s.founders, s.newMachine(), s.newMachine())
	}
	s.members = slices.Clone(s.founders)
	adopted := s.chance(2)
	for _, m := range s.members {
		s.configure(m, "new")
		m.firstStart = &etcdList{s.founders, "new"}
		m.stock = adopted
		s.start(m, longTimeout)
	}
	s.check()
	for _, m := range s.members {
		m.stock = false
	}
	for len(s.members) < 3 {
		s.perform(task{name: "add", do: s.add})
	}
}

// configure gives a new member the list and the state that it keeps.
func (s *site) configure(m *machine, firstState string) {
	m.replace = s.replace
	m.state = firstState
	if s.state != "" {
		m.state = s.state
	}
	switch s.style {
	case neverUpdated:
		m.list = slices.Concat(s.founders, except([]*machine{m}, s.founders...))
	case asJoined:
		m.list = slices.Clone(s.members)
	case onlySelf:
		m.list = []*machine{m}
	}
}

// add adds a new machine by hand, or a retired one with an empty disk.
func (s *site) add() {
	var m *machine
	if len(s.retired) > 0 && s.chance(4) {
		m = pick(s, s.retired)
		s.retired = except(s.retired, m)
	} else {
		m = s.newMachine()
	}
	s.bootMembers()
	s.check()
	s.members = append(s.members, m)
	s.configure(m, "existing")
	s.joinByHand(m)
}

// joinByHand follows etcd's own procedure to add or replace a member. All other members run.
func (s *site) joinByHand(m *machine) {
	others := except(s.members, m)
	s.kill(m)
	s.wipe(m)
	s.awaitServing(others...)
	s.removeByHand(others, m)
	s.removeFailedLearner(others)
	learner := len(others) == 1 || s.chance(2)
	id := s.addByHand(others, m, learner)
	// Most operators start with the list that etcdctl has printed. A list that leads to the second cluster
	// is documented to end with status 42.
	if !s.chance(4) || s.listLeadsToSecond(m, nil) {
		m.firstStart = &etcdList{slices.Clone(s.members), "existing"}
	}
	m.joining = true
	s.boot(m, longTimeout)
	m.joining = false
	if learner {
		s.promoteByHand(others, m, id)
	}
}

// removeFailedLearner comes before an addition. etcd allows one learner, and the list of a new member must be complete.
func (s *site) removeFailedLearner(via []*machine) {
	if s.learner != nil {
		s.removeByHand(via, s.learner)
		s.learner = nil
	}
}

// failJoin adds a learner whose machine never starts.
func (s *site) failJoin() {
	s.bootMembers()
	s.check()
	s.learner = s.newMachine()
	s.addByHand(s.members, s.learner, true)
}

// replaceMachine adds a machine and retires another one, in either order.
func (s *site) replaceMachine(addFirst bool) {
	old := pick(s, s.members)
	if addFirst {
		s.add()
		s.check()
		s.retire(old)
		return
	}
	s.retire(old)
	s.check()
	s.add()
}

func (s *site) remove() {
	s.retire(pick(s, slices.Concat(slices.Repeat(s.members[:1], 4), s.members))) // The oldest member is in most lists.
}

// retire removes a member, which may be running or off.
func (s *site) retire(m *machine) {
	byCommand := s.chance(3)
	if s.chance(2) && slices.Contains(s.expendable(), m) {
		s.kill(m)
	}
	s.members = except(s.members, m)
	s.retired = append(s.retired, m)
	if len(s.down()) > 0 && (len(s.members) < 4 || len(s.down()) > 1 || byCommand) {
		s.bootMembers()
	}
	m.leaving = true
	if byCommand {
		s.mustCommand(pick(s, s.up()), "members", "remove", m.Name)
	} else {
		s.removeByHand(s.up(), m)
	}
	if s.chance(2) { // Its data then records the removal.
		s.watch(time.Second, func() bool { return m.proc == nil })
	}
	s.kill(m)
	m.leaving = false
}

// crash kills one member or all of them, and starts all that are off.
func (s *site) crash() {
	if s.chance(2) {
		s.kill(s.members...)
	} else {
		s.kill(pick(s, s.up()))
	}
	s.bootMembers()
}

// loseDisk empties one member's disk, sometimes in a power failure after which it boots first.
func (s *site) loseDisk() {
	m := pick(s, slices.Concat(s.expendable(), slices.Repeat(s.misled(), 6)))
	others := except(s.members, m)
	s.commitAndKill(m)
	if s.chance(4) {
		s.kill(others...)
		s.keepOutOfSecondCluster(m)
	}
	forecast := s.forecast(m)
	s.wipe(m)
	m.mayStartAlone = len(s.up()) == 0 && s.startsAlone(m)
	if len(s.down()) == 1 {
		s.setUptime(m, 0) // The wait for late volumes must not delay a node whose cluster runs.
		s.boot(m, longTimeout)
	} else {
		s.boot(m, shortTimeout)
		s.await(m.Name+" ends a run", func() bool { return m.ends > 0 || m.alone })
		if len(s.down()) == len(others) {
			s.checkStartAlone(m, forecast)
		}
		if m.mayStartAlone {
			s.kill(m)
			s.wipe(m)
		}
		s.bootMembers(m)
		s.awaitServing(others...)
		m.timeout = longTimeout
		if m.proc == nil {
			s.start(m, longTimeout)
		}
	}
	s.await(m.Name+" is replaced or refused", func() bool { return m.proc == nil || s.serves(m) })
	s.checkLostDisk(m, forecast)
	if m.proc == nil {
		s.joinByHand(m)
	}
}

// keepOutOfSecondCluster turns replace off where it is documented to add an empty node to the second
// cluster: no running member lists the node, that cluster has most of its list, and no snapshot has a
// higher revision.
func (s *site) keepOutOfSecondCluster(m *machine) {
	if m.replace && s.saved == nil && s.listLeadsToSecond(m, nil) {
		s.note("%s: replace is turned off, because most of its list belongs to the second cluster", m.Name)
		m.replace = false
	}
}

// listLeadsToSecond reports whether the second cluster has most of the other entries in a node's list. Empty
// machines are left out of the count only if the list names all of that cluster.
func (s *site) listLeadsToSecond(m *machine, empty []*machine) bool {
	if !includes(m.list, s.second.machines) {
		empty = nil
	}
	entries := except(except(m.list, m), empty...)
	return 2*len(except(entries, s.second.machines...)) < len(entries)
}

// bootRetired switches a removed member on by mistake. With replace, it may join again. The operator
// then either keeps it or removes it once more.
func (s *site) bootRetired() {
	m := pick(s, s.retired)
	keep := len(s.members) < maxMembers && s.chance(3)
	s.boot(m, shortTimeout)
	s.watch(3*shortTimeout, func() bool { return m.proc == nil || m.ends > 1 || s.serves(m) })
	if m.movedAside() {
		s.seen["moved aside"]++
	}
	s.bootMembers()
	if !keep {
		s.kill(m)
		s.removeByHand(s.members, m)
		return
	}
	s.retired = except(s.retired, m)
	if !s.serves(m) {
		s.kill(m)
	}
	s.members = append(s.members, m)
	if m.proc == nil {
		s.joinByHand(m)
	}
}

// takeOver gives a retired machine's address and name to the second cluster, which runs stock etcd.
func (s *site) takeOver() {
	m := pick(s, s.retired)
	s.retired = except(s.retired, m)
	s.wipe(m)
	m.stock = true
	old := s.second.machines
	s.second = secondCluster{machines: append(slices.Clone(old), m)}
	m.firstStart = &etcdList{s.second.machines, "new"}
	var id uint64
	if len(old) > 0 {
		id = s.addByHand(old, m, true)
		m.firstStart.state = "existing"
	}
	s.start(m, 0)
	if len(old) > 0 {
		s.promoteByHand(old, m, id)
	}
	s.recordSecondCluster()
}

// dailyCommands runs the commands that operators and timers run, also on machines whose etcd is off.
func (s *site) dailyCommands() {
	commands := [][]string{{"members"}, {"defrag", "--compact"}, {"snapshot", "save", s.t.TempDir() + "/"}}
	if len(s.second.machines) > 0 {
		commands = append(commands, []string{"members", "remove", pick(s, s.second.machines).Name})
	}
	for _, m := range slices.Concat(s.members, s.retired) {
		for range 2 {
			args := pick(s, commands)
			if len(s.down()) == 0 && m.proc != nil && len(args) > 1 {
				s.mustCommand(m, args...)
			} else {
				s.command(m, time.Second, args...)
			}
		}
	}
}

// up returns the members that are switched on, and down returns the others.
func (s *site) up() []*machine { return except(s.members, s.down()...) }

func (s *site) down() []*machine {
	return slices.DeleteFunc(slices.Clone(s.members), func(m *machine) bool { return m.proc != nil })
}

// expendable returns the members without which the running ones are still a quorum.
func (s *site) expendable() []*machine {
	if 2*(len(s.up())-1) > len(s.members) {
		return s.members
	}
	return s.down()
}

// misled returns the expendable members whose list leads to the second cluster.
func (s *site) misled() []*machine {
	return slices.DeleteFunc(slices.Clone(s.expendable()), func(m *machine) bool { return !s.listLeadsToSecond(m, nil) })
}

// bootMembers starts the members that are off, in a random order.
func (s *site) bootMembers(but ...*machine) {
	for _, m := range shuffled(s, except(s.down(), but...)) {
		s.boot(m, longTimeout)
	}
}

func (s *site) note(format string, args ...any) {
	s.steps = append(s.steps, fmt.Sprintf("%6.2f ", time.Since(s.began).Seconds())+fmt.Sprintf(format, args...))
}

// print shows the steps, and after a failure the end of each machine's last logs.
func (s *site) print(seed uint64, always bool) {
	s.t.Logf("seed %d: %v", seed, s.seen)
	if always || s.t.Failed() {
		s.t.Logf("ETCDINIT_TORTURE_HISTORIES=%d-%[1]d repeats these steps:\n%s", seed, strings.Join(s.steps, "\n"))
	}
	if !s.t.Failed() {
		return
	}
	for _, m := range s.machines {
		logs := phrase.List(m.runs[max(0, len(m.runs)-4):], "\n", func(p *lab.Proc) string { return "--- a run\n" + excerpt(p.Log()) })
		s.t.Logf("%s at %s has the files %s. Its last runs have logged:\n%s", m.Name, m.Addr4(), m.files(), logs)
	}
}

func (s *site) chance(n int) bool { return s.rng.IntN(n) == 0 }

func pick[T any](s *site, list []T) T { return list[s.rng.IntN(len(list))] }

func shuffled(s *site, list []*machine) []*machine {
	list = slices.Clone(list)
	s.rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

func except(list []*machine, some ...*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(list), func(m *machine) bool { return slices.Contains(some, m) })
}

func includes(list, some []*machine) bool { return len(except(some, list...)) == 0 }

func names(list []*machine) string {
	return phrase.List(list, ",", func(m *machine) string { return m.Name })
}
