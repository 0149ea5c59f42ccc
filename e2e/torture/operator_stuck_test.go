//go:build e2e

package torture

import (
	"context"
	"os"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

// refusalTimeout is the --timeout of a command that must refuse. It leaves time to find a stuck voter.
const refusalTimeout = 12 * time.Second

// stuckVoter is a voter that runs, but applies nothing.
type stuckVoter struct {
	*machine
	repair func()
	// missed is the revision of an acknowledged write that it lacks. It is 0 in an idle cluster, where
	// only a real removal is promised to notice the fault.
	missed int64
}

// hangDisk blocks the writes to the disk of the leader or of a follower.
func (s *site) hangDisk() {
	leads := s.chance(2)
	v := &stuckVoter{machine: s.voterToFail(leads)}
	idle := s.chance(3)
	if !s.chance(4) { // If a commit hangs, newer releases of etcd do not even report their status.
		s.awaitServing(v.machine)
		s.commitDatabase(v.machine)
	}
	s.note("the disk of %s hangs; leader: %t, idle: %t", v.Name, leads, idle)
	v.repair = v.disk.Hang()
	defer v.repair()
	// A command that defragments the hung member would never end.
	defer time.AfterFunc(3*awaitLimit, v.repair).Stop()
	if !idle {
		s.leaveBehind(v)
	}
	s.operateBeside(v)
}

// dropLargePackets gives a follower a small MTU. No read shows that on the leader, or before a large entry.
func (s *site) dropLargePackets() {
	v := &stuckVoter{machine: s.voterToFail(false)}
	s.note("%s gets no large packets", v.Name)
	v.DropLargePackets()
	v.repair = v.Heal
	defer v.repair()
	s.leaveBehind(v)
	s.operateBeside(v)
}

// voterToFail starts all members, chooses one, and makes it the leader or a follower.
func (s *site) voterToFail(leads bool) *machine {
	s.bootMembers()
	s.check()
	m := pick(s, s.members)
	leader := m
	if !leads {
		leader = pick(s, except(s.members, m))
	}
	s.await(leader.Name+" leads", func() bool {
		return slices.ContainsFunc(s.members, func(from *machine) bool {
			return s.request(from, requestLimit, func(ctx context.Context, conn *grpc.ClientConn) error {
				_, err := pb.NewMaintenanceClient(conn).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: leader.memberID})
				return err
			}) == nil
		})
	})
	return m
}

// leaveBehind writes two large values. The voter may apply the first one while it waits for its disk.
func (s *site) leaveBehind(v *stuckVoter) {
	at := except(s.members, v.machine)[0]
	s.awaitQuorum(at)
	v.missed = s.awaitQuorum(at)
	if s.status(v.machine).GetHeader().GetRevision() >= v.missed {
		s.fail("%s has applied revision %d despite its fault", v.Name, v.missed)
	}
}

// writeLarge returns the revision of a large write, or 0 if it was not acknowledged.
func (s *site) writeLarge(m *machine) (revision int64) {
	_ = s.request(m, requestLimit, func(ctx context.Context, conn *grpc.ClientConn) error { // An error leaves 0.
		resp, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("large"), Value: make([]byte, lab.LargeValue)})
		revision = resp.GetHeader().GetRevision()
		return err
	})
	return revision
}

// operateBeside runs the commands while one voter is stuck. They must notice that, and keep the quorum.
func (s *site) operateBeside(v *stuckVoter) {
	sound := except(s.members, v.machine)
	if v.missed != 0 {
		s.checkReports(v, pick(s, sound))
	}
	if s.chance(3) {
		s.seen["stuck voter removed"]++
		s.removeBeside(v, v.machine, pick(s, sound))
		return
	}
	leaving := pick(s, sound)
	at := pick(s, except(sound, leaving))
	if len(sound) > 2 { // The sound voters that remain are a quorum.
		s.removeBeside(v, leaving, at)
		return
	}
	s.seen["removal refused"]++
	leaving.leaving = true
	r := s.command(at, refusalTimeout, "members", "remove", leaving.Name)
	if r.Status == 0 {
		s.failLater("%s was removed, although the quorum then needs the stuck %s", leaving.Name, v.Name)
	}
	s.awaitQuorum(at)
	leaving.leaving = false
}

// checkReports runs the commands that leave the members as they are.
func (s *site) checkReports(v *stuckVoter, at *machine) {
	if r := s.command(at, longTimeout, "members"); r.Status == 0 {
		s.failLater("members finds no problem, although %s has missed revision %d:\n%s", v.Name, v.missed, r.Stdout)
	}
	if s.chance(2) {
		if r := s.command(at, refusalTimeout, "defrag", "--min-free=0"); r.Status == 0 {
			s.failLater("defrag has paused sound voters, although %s is stuck:\n%s", v.Name, r.Stdout)
		}
		s.awaitQuorum(at)
	}
	location := s.t.TempDir() + "/"
	s.await("a snapshot", func() bool { return s.command(at, longTimeout, "snapshot", "save", location).Status == 0 })
	files, err := os.ReadDir(location)
	if err != nil || len(files) != 1 {
		s.fail("the location has %v (%v), want one snapshot", files, err)
	}
	if name, _ := snapstore.ParseName(files[0].Name()); name.Revision < v.missed {
		s.failLater("the snapshot %s lacks revision %d", files[0].Name(), v.missed)
	}
}

// removeBeside removes a member that the quorum does not need, which may be the stuck voter.
func (s *site) removeBeside(v *stuckVoter, m, at *machine) {
	m.leaving = true
	s.await("the removal of "+m.Name, func() bool {
		r := s.command(at, longTimeout, "members", "remove", m.Name)
		if r.Status == 20 || r.Status >= 40 {
			s.fail("%s cannot be removed while %s is stuck:\n%s", m.Name, v.Name, r.Stderr)
		}
		return r.Status == 0
	})
	s.members = except(s.members, m)
	s.retired = append(s.retired, m)
	s.awaitQuorum(at)
	if m == v.machine { // A process on a hung disk cannot be killed.
		v.repair()
	}
	s.kill(m)
	m.leaving = false
}

// awaitQuorum waits until a large write is acknowledged, and returns its revision.
func (s *site) awaitQuorum(at *machine) (revision int64) {
	s.await("a write without the stuck voter", func() bool {
		revision = s.writeLarge(at)
		return revision != 0
	})
	return revision
}
