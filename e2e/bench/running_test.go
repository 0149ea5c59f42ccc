//go:build e2e

package bench

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// BenchmarkRunning measures how a running cluster gets a member whose disk was lost, and two
// new members.
func BenchmarkRunning(b *testing.B) {
	f := &field{Lab: lab.New(b), b: b, version: "3.7"}
	results.begin(b)
	ns := f.Host("dns")
	for i := range 5 {
		h := f.Host("m" + strconv.Itoa(i+1))
		h.Write(usual, config(f.Lab))
		f.hosts = append(f.hosts, h)
	}
	all := f.hosts
	f.zone = lab.Records(all)
	script := f.Script(ns, f.zone.Answer)
	f.UseDNS(all, ns)
	three := func() {
		f.clear()
		f.hosts = all[:3]
		script.Answer(lab.Records(f.hosts).Answer)
		f.seeded(usual)
		f.Healthy(f.hosts...)
		time.Sleep(changes)
	}

	var back samples
	three()
	for range runs(b) {
		f.procs[2].Kill()
		all[2].Wipe("data", "run.yaml")
		start := time.Now()
		f.procs[2] = f.joins(all[2], "replace").etcd
		back = append(back, time.Since(start))
		f.Healthy(f.hosts...)
		time.Sleep(changes)
	}
	const lost = "lost disk → voter again, small database, after the two looks, etcd 3.7"
	results.keep(lost, back)
	results.add(lost, "≤ 1.5 s", back.String(), back.median() <= 1500*time.Millisecond)

	var grown, manually, checked samples
	for range runs(b) {
		for _, by := range []*samples{&grown, &manually, &checked} {
			three()
			f.hosts = all
			script.Answer(f.zone.Answer)
			start := time.Now()
			switch by {
			case &grown:
				procs := make([]*lab.Proc, 2)
				f.Each(all[3:], func(h *lab.Host) { procs[slices.Index(all, h)-3] = f.joins(h, "join").etcd })
				f.procs = append(f.procs, procs...)
			case &manually:
				f.added(3, 4)
			default:
				f.addedAndChecked(3, 4)
			}
			*by = append(*by, time.Since(start))
			f.Healthy(all...)
		}
	}
	const more = "3 → 5 members, idle, etcd 3.7"
	results.keep(more+": etcdinit", grown)
	results.keep(more+": member add --learner, retried, and promote", manually)
	results.keep(more+": the same, with etcdctl's nearest form of the checks before a promotion", checked)
	against := ratio(grown, manually)
	results.add(more+", against `member add --learner` that is tried again every 20 ms, and promote", "≤ 1.1 ×",
		fmt.Sprintf("%.2f ×: %v, etcdctl %v; with the checks before a promotion, etcdctl takes %v", against, grown, manually, checked), against <= 1.1)
}

// BenchmarkIdle measures the time from the start of a new member's etcd until it is a healthy voter,
// in a cluster that gets no writes and whose log does not reach back to its beginning.
func BenchmarkIdle(b *testing.B) {
	results.begin(b)
	for _, version := range []string{"3.6", "3.7"} {
		f := newField(b, 4, version)
		all, joiner := f.hosts, f.hosts[3]
		f.hosts = all[:3]
		f.seeded(usual, "--discovery", staticList(f.hosts))
		f.Healthy(f.hosts...)
		f.hosts, f.byAddress = all, true
		f.writeMany(9000)
		took := map[string]samples{}
		for range max(3, runs(b)/2) {
			for _, feed := range []string{"auto", "off", "stock"} {
				var start time.Time
				if feed == "stock" {
					id := f.learner(3)
					start = time.Now()
					f.until(all[0], "member", "promote", id)
				} else {
					joiner.MustRun(etcdinit, append(initArgs(usual, 4, "all"), "--discovery", f.list, "--if-running", "join", "--feed", feed)...)
					start = time.Now()
					f.procs = append(f.procs, f.promoted(joiner))
				}
				f.Healthy(joiner)
				took[feed] = append(took[feed], time.Since(start))
				all[0].RemoveMember(strconv.FormatUint(all[0].Members()[3].ID, 16))
				f.procs[len(f.procs)-1].Kill()
				joiner.Wipe("data", "run.yaml")
			}
		}
		f.clear()
		name := "a member joins an idle etcd " + version + " with 9,000 entries, "
		results.keep(name+"fed", took["auto"])
		results.keep(name+"not fed", took["off"])
		results.keep(name+"stock flags", took["stock"])
		results.add(name+"fed", "≤ 1 s", took["auto"].String(), took["auto"].median() <= time.Second)
		results.add(name+"not fed", "≤ 4 s", fmt.Sprintf("%v, stock flags %v", took["off"], took["stock"]), took["off"].median() <= 4*time.Second)
	}
}

// writeMany makes n writes, each an entry of the log.
func (f *field) writeMany(n int) {
	const writers = 30
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: f.hosts[0].Dial, MaxIdleConnsPerHost: writers}}
	var wg sync.WaitGroup
	for range writers {
		wg.Go(func() {
			for range n / writers {
				persist(func() bool { return f.write(client, f.hosts[0]) })
			}
		})
	}
	wg.Wait()
}

// changes is how long etcd changes no members after one of them has started.
const changes = 5200 * time.Millisecond

// joined is a host that has joined.
type joined struct {
	seeded time.Time // when init ended
	etcd   *lab.Proc
	output string // of init
	memory int64  // the most private memory of init
}

// joins lets a host join a running cluster, until it votes.
func (f *field) joins(h *lab.Host, how string) joined {
	f.b.Helper()
	args := append(initArgs(usual, len(f.hosts), "all"), "--if-running", how)
	if how == "replace" {
		args = append(args, "--replace-after", "0s") // the two checks are over
	}
	p := h.Start(etcdinit, args...)
	j := joined{memory: mostPrivate(p), output: p.Log(), seeded: time.Now()}
	if status := p.Status(); status != 0 {
		f.b.Fatalf("%s: status %d: %s", h.Name, status, j.output)
	}
	j.etcd = f.promoted(h)
	return j
}

// promoted starts the etcd of a learner, and returns when it votes.
func (f *field) promoted(h *lab.Host) *lab.Proc {
	f.b.Helper()
	etcd := h.Etcd(f.version, "--config-file", "run.yaml")
	h.MustRun(etcdinit, "promote", "--wait", "--timeout", "3m", "--config-file", usual)
	return etcd
}

// added adds hosts by etcdctl, one after the other.
func (f *field) added(hosts ...int) {
	f.b.Helper()
	for _, i := range hosts {
		f.until(f.hosts[0], "member", "promote", f.learner(i))
	}
}

// addedAndChecked is added with a part of what etcdinit promote checks: the learner answers, all
// members give their status, and a voter the hash of its keys.
func (f *field) addedAndChecked(hosts ...int) {
	f.b.Helper()
	for _, i := range hosts {
		id := f.learner(i)
		f.Eventually("an answer of the learner", time.Minute, func() error { // etcdctl would dial only once a second
			_, err := f.hosts[i].ClusterVersion()
			return err
		})
		f.until(f.hosts[0], "endpoint", "status", "--cluster")
		f.until(f.hosts[0], "endpoint", "hashkv")
		f.until(f.hosts[0], "member", "promote", id)
	}
}

// learner adds a host as a learner by etcdctl, starts its etcd with stock flags, and returns its ID.
func (f *field) learner(i int) string {
	f.b.Helper()
	h := f.hosts[i]
	out := f.until(f.hosts[0], "member", "add", h.Name, "--learner", "--peer-urls", f.peerURL(h), "-w", "json")
	var answer struct {
		Member lab.Member `json:"member"`
	}
	must(f.b, json.Unmarshal([]byte(out), &answer))
	f.procs = append(f.procs, f.stock(h, "existing", f.hosts[:i+1]...))
	return strconv.FormatUint(answer.Member.ID, 16)
}
