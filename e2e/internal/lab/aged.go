//go:build e2e

package lab

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// OldPatch is the oldest release of etcd that gives a database copy. Like all from 3.5.1 to 3.5.19, it never
// updates a member in its database.
const OldPatch = "3.5.6"

// FormerPeerPort is where the second member of an aged cluster was before it moved.
const FormerPeerPort = 2390

// AgedDisks makes the disks of an aged cluster once for each release of etcd. The zero value is ready.
//
// Stock etcd has grown that cluster from m1 by the learner m2 and the voter m3. Then m3 was replaced, and m2
// moved. It has more than 1 MB of data, and its log no longer shows any of this.
type AgedDisks struct {
	mu        sync.Mutex
	byRelease map[string][]savedFile
}

// savedFile is kept without the zeros that etcd has preallocated.
type savedFile struct {
	host int
	name string
	head []byte
	size int64
}

// Install gives the hosts m1, m2 and m3 the directory data. The cluster's DNS server must resolve them.
func (d *AgedDisks) Install(c *Cluster, release string, hosts []*Host) {
	c.t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byRelease == nil {
		d.byRelease = map[string][]savedFile{}
	}
	if d.byRelease[release] == nil {
		a := aging{Cluster: c, release: release, hosts: hosts, peerPorts: []int{2380, FormerPeerPort, 2380}, procs: make([]*Proc, len(hosts))}
		a.changeMembers()
		a.purgeLogs()
		d.byRelease[release] = a.takeDisks()
	}
	for _, file := range d.byRelease[release] {
		path := hosts[file.host].Path(file.name)
		c.must(os.MkdirAll(filepath.Dir(path), 0o700))
		c.must(os.WriteFile(path, file.head, 0o600))
		c.must(os.Truncate(path, file.size))
	}
}

// agingSnapshotCount is etcd's snapshot-count while a cluster ages.
const agingSnapshotCount = 10

// aging is the life of a stock cluster. Its methods take the index of a host.
type aging struct {
	*Cluster
	release   string
	hosts     []*Host
	peerPorts []int
	procs     []*Proc
}

func (a *aging) changeMembers() {
	const founder, moved, replaced = 0, 1, 2
	a.start(founder, "new")
	a.Healthy(a.hosts[founder])
	a.add(moved, "--learner")
	a.change("can only promote a learner member\n", "promote", a.id(moved))
	a.add(replaced)
	a.Healthy(a.hosts...)

	a.procs[replaced].Stop()
	a.hosts[replaced].Wipe("data")
	a.hosts[founder].RemoveMember(a.id(replaced))
	a.add(replaced)
	a.Healthy(a.hosts...)

	id := a.id(moved)
	a.procs[moved].Stop()
	a.peerPorts[moved] = 2380
	a.change("", "update", id, "--peer-urls", a.peerURL(moved))
	a.start(moved, "existing")
	a.Healthy(a.hosts...)
}

func (a *aging) peerURL(i int) string { return a.URL(a.hosts[i], a.peerPorts[i]) }

func (a *aging) id(i int) string {
	members := a.hosts[0].Members()
	at := slices.IndexFunc(members, func(m Member) bool { return m.PeerURLs[0] == a.peerURL(i) })
	return strconv.FormatUint(members[at].ID, 16)
}

func (a *aging) start(i int, state string) {
	var list []string
	for earlier, h := range a.hosts[:i+1] {
		list = append(list, h.Name+"="+a.peerURL(earlier))
	}
	// The last value of a flag counts. Without the strict check, a change need not wait for five seconds.
	args := append(a.StockArgs(a.hosts[i], nil, "data", state),
		"--initial-cluster", strings.Join(list, ","), "--initial-advertise-peer-urls", a.peerURL(i),
		"--listen-peer-urls", a.listenURL(a.peerPorts[i]),
		"--snapshot-count", strconv.Itoa(agingSnapshotCount), "--strict-reconfig-check=false")
	a.procs[i] = a.hosts[i].Etcd(a.release, args...)
}

func (a *aging) add(i int, flags ...string) {
	a.change("already exists", append([]string{"add", a.hosts[i].Name, "--peer-urls", a.peerURL(i)}, flags...)...)
	if i > 1 { // The new member compares its list with that of any other, and a read makes them catch up.
		a.Healthy(a.hosts[:i]...)
	}
	a.start(i, "existing")
	a.procs[i].WaitLog("ready to serve client requests", time.Minute)
}

// change repeats etcdctl member until it succeeds. done is the error, if any, that shows an earlier success.
func (a *aging) change(done string, args ...string) {
	a.Eventually("member "+args[0], time.Minute, func() error {
		result := a.hosts[0].TryEtcdctl(append([]string{"member"}, args...)...)
		if result.Status == 0 || (done != "" && strings.Contains(result.Stderr, done)) {
			return nil
		}
		return errors.New(result.Stderr)
	})
}

// purgeLogs fills the first segments, stops the cluster after a later raft snapshot, and deletes those
// segments. etcd's own purge would do the same, but only every 30 seconds.
func (a *aging) purgeLogs() {
	writer := a.hosts[0]
	writer.Write("value", strings.Repeat("v", 1_400_000))
	for _, h := range a.hosts {
		a.Eventually("a second segment on "+h.Name, 5*time.Minute, func() error {
			if len(a.segments(h)) > 1 {
				return nil
			}
			// This lease does not exist, so only the log grows.
			writer.Run("/bin/sh", "-c", `"$0" put large --lease=1 <value`, a.Tool("etcd-3.6/etcdctl"))
			return errors.New("there is only one")
		})
	}
	a.Healthy(a.hosts...)
	for i := range 2 * agingSnapshotCount {
		writer.Put("aged"+strconv.Itoa(i), strings.Repeat("v", 60_000))
	}
	a.SameHash(a.hosts...)
	for i, h := range a.hosts {
		a.procs[i].Stop()
		a.must(os.Remove(a.segments(h)[0]))
	}
}

func (a *aging) segments(h *Host) []string {
	paths, err := filepath.Glob(h.Path("data/member/wal/*.wal"))
	a.must(err)
	return paths
}

// takeDisks reads the data directories, and removes them.
func (a *aging) takeDisks() (files []savedFile) {
	for i, h := range a.hosts {
		disk := os.DirFS(h.Dir)
		a.must(fs.WalkDir(disk, "data", func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			content, err := fs.ReadFile(disk, name)
			head := bytes.Clone(bytes.TrimRight(content, "\x00"))
			files = append(files, savedFile{host: i, name: name, head: head, size: int64(len(content))})
			return err
		}))
		h.Wipe("data", "value")
	}
	return files
}
