//go:build e2e

package bench

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// BenchmarkFeed adds a member to a large cluster while clients write: once with a follower's
// database, and once with stock flags, where the leader sends its database.
func BenchmarkFeed(b *testing.B) {
	results.begin(b)
	size := megabytes(b)
	for _, version := range []string{"3.5", "3.6", "3.7"} {
		f := &field{Lab: lab.New(b), b: b, version: version}
		ns := f.Host("dns")
		all := f.Hosts("m1", "m2", "m3", "m4")
		for _, h := range all {
			h.Write(usual, config(f.Lab))
		}
		f.zone = lab.Records(all)
		script := f.Script(ns, f.zone.Answer)
		f.UseDNS(all, ns)
		one := all[0]
		one.MustRun(etcdinit, "init", "--data-dir", f.Home+"/made", "--listen-peer-urls", "http://0.0.0.0:2380", "--discovery", "static:?peer=m1=http://"+one.Addr4().String()+":2380")
		largeSnapshot(b, one.Path("made/member/snap/db"), one.Path("snapshot.db"), size, version)
		one.Wipe("made")
		// taken measures how a fourth member joins, with this many writes a second.
		taken := func(way string, rate int) taken {
			f.hosts = all
			f.clear()
			f.hosts = all[:3]
			script.Answer(lab.Records(f.hosts).Answer)
			f.seeded(usual, "--restore-snapshot", one.Path("snapshot.db"), "--restore-bump-revision", "0", "--etcd-version", version+".0")
			f.Healthy(f.hosts...)
			time.Sleep(changes)
			f.hosts = all
			script.Answer(f.zone.Answer)
			return f.takeIn(way, rate)
		}
		name := func(rate int) string {
			return fmt.Sprintf("a member joins %d MB at %d writes/s, etcd %s: ", size, rate, version)
		}
		rate := 300
		fed := taken("fed", rate)
		if fed.why != "" { // the window that the leader's log leaves does not fit this machine
			stream := all[(f.leader()+1)%3].WantStatus(0, f.Tool("etcd-3.7/etcdctl"), "snapshot", "save", "data/saved.db").Took
			results.add(name(rate)+fedFrom, "yes", fmt.Sprintf("no: %s; without writes, etcdctl snapshot save takes %s there; it is tried again at 100 writes/s", fed.why, short(stream)), false)
			rate = 100
			fed = taken("fed", rate)
		}
		fed.hash = all[(f.leader()+1)%3].WantStatus(0, f.Tool("etcd-3.7/etcdctl"), "endpoint", "hashkv", "--command-timeout", "1m").Took
		stock := taken("stock", rate)
		f.clear()
		one.Wipe("snapshot.db")
		worth := 1.0
		if version == "3.6" {
			worth = 0.2
		}
		compare(name(rate), size, worth, fed, stock)
	}
}

const fedFrom = "it gets the database of a follower"

// compare reports the cost of a member that joined with etcdinit, and of one with stock flags. p99 is the
// goal for the 99th percentile of the latencies.
func compare(name string, size int, p99 float64, fed, stock taken) {
	way, got := "fed", "yes"
	if fed.why != "" {
		way, got = "not fed", "no: "+fed.why
	}
	results.add(name+fedFrom, "yes", got, fed.why == "")
	results.keep(name+"a client's latency, "+way, fed.latency)
	results.keep(name+"a client's latency, stock flags", stock.latency)
	name += way + ", "
	share := float64(fed.written) / float64(size) / 1e4
	results.add(name+"what the leader writes", "≤ 5 % of the database", fmt.Sprintf("%.1f %% (stock flags %.0f MB)", share, float64(stock.written)/1e6), share <= 5)
	results.add(name+"databases that the leader sends", "0", fmt.Sprintf("%d (stock flags %d)", fed.sent, stock.sent), fed.sent == 0)
	latency := func(what string, q, goal float64) {
		one, other := fed.latency.quantile(q), stock.latency.quantile(q)
		against := float64(one) / float64(other)
		results.add(name+what+" against stock flags, failed requests included", fmt.Sprintf("≤ %g ×", goal),
			fmt.Sprintf("%.2f × (%v against %v; %d and %d requests failed at first)", against, short(one), short(other), fed.failed, stock.failed), against <= goal)
	}
	latency("worst latency", 1, 0.35)
	latency("p99", 0.99, p99)
	results.add(name+"worst latency without the start of etcd and the promotion", "≤ 0.35 ×",
		fmt.Sprintf("%.2f × (%s); before a promotion the followers compute a hash and answer no write meanwhile: etcdctl endpoint hashkv takes %s",
			float64(fed.copying)/float64(stock.latency.worst()), short(fed.copying), short(fed.hash)), float64(fed.copying) <= 0.35*float64(stock.latency.worst()))
	results.add(name+"most anonymous memory of its agent", "≤ 64 MiB", mebibytes(fed.memory), fed.memory <= 64<<20)
}

// taken is the cost of adding a member.
type taken struct {
	latency samples // until a write succeeded, however often it was sent
	failed  int     // writes that failed at first
	written int64   // bytes, by the leader
	sent    int     // databases, by the leader
	memory  int64   // the most private memory of the agent
	why     string  // it was not fed

	copying time.Duration // the worst latency until init had ended
	hash    time.Duration // of a follower's keys
}

// takeIn lets the last host join while a client writes through a follower, with this many
// writes a second.
func (f *field) takeIn(way string, rate int) taken {
	f.b.Helper()
	leader := f.leader()
	through := f.hosts[(leader+1)%3]
	var t taken
	ctx, end := context.WithCancel(f.b.Context())
	defer end()
	var wg sync.WaitGroup
	var mu sync.Mutex
	var ends []time.Time // of the requests in t.latency
	var seeded time.Time
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: through.Dial, MaxIdleConnsPerHost: 64}}
	wg.Go(func() {
		tick := time.NewTicker(time.Second / time.Duration(rate))
		defer tick.Stop()
		for ctx.Err() == nil {
			<-tick.C
			wg.Go(func() {
				took, tries := persist(func() bool { return f.write(client, through) })
				mu.Lock()
				defer mu.Unlock()
				t.latency, ends = append(t.latency, took), append(ends, time.Now())
				if tries > 1 {
					t.failed++
				}
			})
		}
	})
	before := f.writtenBy(leader)
	if way == "fed" {
		j := f.joins(f.hosts[3], "join")
		f.procs, t.memory, seeded = append(f.procs, j.etcd), j.memory, j.seeded
		if m := regexp.MustCompile(`"not fed: .*"why":"([^"]*)"`).FindStringSubmatch(j.output); m != nil {
			t.why = m[1]
		}
	} else {
		f.added(3)
	}
	end()
	wg.Wait()
	for i, took := range t.latency {
		if ends[i].Add(-took).Before(seeded) {
			t.copying = max(t.copying, took)
		}
	}
	t.written, t.sent = f.writtenBy(leader)-before, f.sentBy(f.hosts[leader])
	return t
}

// persist sends a request until it succeeds, for a minute at most. So a request that fails at once does
// not count as a fast one.
func persist(send func() bool) (took time.Duration, tries int) {
	began := time.Now()
	for {
		tries++
		done := send()
		if took = time.Since(began); done || took > time.Minute {
			return took, tries
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// write sends one write, and reports whether it succeeded.
func (f *field) write(client *http.Client, through *lab.Host) bool {
	req, err := http.NewRequestWithContext(f.b.Context(), http.MethodPost, through.Endpoint()+"/v3/kv/put", strings.NewReader(`{"key":"dw==","value":"eA=="}`))
	if err != nil {
		return false
	}
	resp, err := client.Do(req)
	if err != nil {
		return false
	}
	return resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
}

// leader is the index of the host whose etcd leads.
func (f *field) leader() int {
	f.b.Helper()
	for i, h := range f.hosts[:3] {
		if strings.Contains(f.metrics(h), "\netcd_server_is_leader 1\n") {
			return i
		}
	}
	f.b.Fatal("nobody leads")
	return 0
}

// writtenBy is how many bytes the etcd of a host has written, to files and to others.
func (f *field) writtenBy(i int) int64 {
	f.b.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", f.procs[i].PID()))
	must(f.b, err)
	m := regexp.MustCompile(`wchar: (\d+)`).FindSubmatch(text)
	n, err := strconv.ParseInt(string(m[1]), 10, 64)
	must(f.b, err)
	return n
}

// sentBy is how many databases an etcd has sent to others.
func (f *field) sentBy(h *lab.Host) (sent int) {
	f.b.Helper()
	for _, m := range regexp.MustCompile(`(?m)^etcd_network_snapshot_send_success\{.*\} (\d+)`).FindAllStringSubmatch(f.metrics(h), -1) {
		n, err := strconv.Atoi(m[1])
		must(f.b, err)
		sent += n
	}
	return sent
}

func (f *field) metrics(h *lab.Host) string {
	f.b.Helper()
	return h.MustRun("curl", "-s", "http://"+h.Addr4().String()+":2379/metrics")
}

// TestPersist: a request that failed twice counts with all its time.
func TestPersist(t *testing.T) {
	left := 2
	took, tries := persist(func() bool { left--; return left < 0 })
	if tries != 3 || took < 10*time.Millisecond {
		t.Errorf("%d tries in %v, want 3 in 10 ms or more", tries, took)
	}
}

// TestNotFed: a member that got its database from the leader is not reported as fed.
func TestNotFed(t *testing.T) {
	before := results
	t.Cleanup(func() { results = before })
	results = report{now: &part{Samples: map[string]samples{}}}
	one := samples{time.Millisecond}
	compare("at 100 writes/s: ", 1250, 1, taken{latency: one, why: "too slow"}, taken{latency: one})
	if _, there := results.now.Samples["at 100 writes/s: a client's latency, not fed"]; !there {
		t.Errorf("the samples: %v", results.now.Samples)
	}
	for i, g := range results.now.Goals {
		if i == 0 && (g.Met || g.Measured != "no: too slow") || i > 0 && !strings.Contains(g.What, ": not fed, ") {
			t.Errorf("%+v", g)
		}
	}
}
