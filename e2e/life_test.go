//go:build e2e

package e2e

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// blocksOf are the commands of a page that CI runs, by their names.
func blocksOf(t *testing.T, page string) map[string][]string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	blocks := map[string][]string{}
	for _, m := range regexp.MustCompile("(?s)<!-- run: ([a-z]+) -->\n```sh\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
		blocks[m[1]] = strings.Split(strings.TrimSpace(m[2]), "\n")
	}
	return blocks
}

// TestLifeOfACluster runs the page word for word, except for the two paths of the
// configuration, from the first start until etcdinit is removed.
func TestLifeOfACluster(t *testing.T) {
	t.Parallel()
	blocks := blocksOf(t, "../docs/life-of-a-cluster.md")
	const version = "3.6"
	c := newCluster(t, shape{size: 5, family: "4"})
	all := c.hosts
	old := "" // the cluster that is lost on the way
	place := func(command string) string {
		return strings.NewReplacer("/etc/etcd/etcd.yaml", "etcd.yaml", "/run/etcd/etcd.yaml", "run.yaml", "/backup/etcd.db", "backup.db",
			"OLD-CLUSTER-ID", old).Replace(command)
	}
	var mu sync.Mutex // several hosts at once
	used, procs := map[string]bool{}, map[*lab.Host]*lab.Proc{}
	run := func(h *lab.Host, block string) {
		t.Helper()
		mu.Lock()
		used[block] = true
		mu.Unlock()
		if len(blocks[block]) == 0 {
			t.Fatalf("the page has no block %q", block)
		}
		for _, command := range blocks[block] {
			if p := c.as(h, version, place(command)); p != nil {
				mu.Lock()
				procs[h] = p
				mu.Unlock()
			}
		}
	}
	records := func(hosts []*lab.Host, serve func(*lab.Host, *lab.Zone)) {
		c.resize(hosts)
		serve(c.dns, c.zone)
	}
	stop := func(h *lab.Host) { procs[h].Kill() }

	records(all[:3], func(h *lab.Host, z *lab.Zone) { c.CoreDNS(h, z) })
	for _, h := range all {
		h.Setenv("ETCDINIT_REPLACE_AFTER", "2s")
	}
	c.Each(all[:3], func(h *lab.Host) { run(h, "start") })
	c.Healthy(all[:3]...)
	all[0].Put("born", "once")

	stop(all[1]) // a restart
	run(all[1], "start")
	c.Healthy(all[:3]...)

	for _, h := range all[:3] {
		stop(h)
	}
	for _, h := range all[1:3] { // two disks are lost
		h.Wipe("data", "run.yaml")
	}
	old = clusterOf(t, all[0])
	c.Each(all[:3], func(h *lab.Host) { run(h, "remains") })
	c.Each(all[:3], func(h *lab.Host) { run(h, "rebirth") })
	c.Healthy(all[:3]...)
	all[1].Etcdctl("snapshot", "save", "saved.db")
	for _, h := range all[:3] { // all are
		stop(h)
		h.Write("backup.db", all[1].Read("saved.db"))
		h.Wipe("data", "run.yaml")
	}
	c.Each(all[:3], func(h *lab.Host) { run(h, "restore") })
	c.Healthy(all[:3]...)

	time.Sleep(5 * time.Second) // etcd refuses member changes in a younger cluster
	stop(all[2])
	all[2].Wipe("data", "run.yaml")
	run(all[2], "start")
	run(all[2], "promote")
	c.Healthy(all[:3]...)

	stop(all[1]) // its record moves to a new machine
	fresh := c.host("new")
	fresh.Name = all[1].Name
	fresh.Setenv("ETCDINIT_REPLACE_AFTER", "2s")
	fresh.Write("etcd.yaml", c.config())
	c.UseDNS([]*lab.Host{fresh}, c.dns)
	before := list(t, all[0])
	all[1] = fresh
	records(all[:3], c.UpdateCoreDNS)
	run(fresh, "replace")
	c.Healthy(all[:3]...)
	for _, m := range list(t, all[0]) {
		if m.IsLearner || m.Name == fresh.Name && slices.ContainsFunc(before, func(was listed) bool { return was.ID == m.ID }) {
			t.Errorf("the new machine is not a new member that votes: %+v", m)
		}
	}

	records(all, c.UpdateCoreDNS)
	c.Each(all[3:], func(h *lab.Host) { run(h, "grow") })
	c.Healthy(all...)
	run(all[0], "members")

	stop(all[4])
	records(all[:4], c.UpdateCoreDNS)
	used["shrink"] = true
	c.as(all[0], version, strings.Replace(place(blocks["shrink"][0]), "MEMBER-NAME", all[4].Name, 1))
	if n := len(list(t, all[0])); n != 4 {
		t.Errorf("%d members, want 4", n)
	}

	stop(all[0])
	run(all[0], "leave")
	c.Healthy(all[:4]...)
	if got := all[3].Get("born"); got != "once" {
		t.Errorf("the key is %q", got)
	}
	for name := range blocks {
		if !used[name] && name != "rescue" { // it needs a cluster of one: TestRescue runs it
			t.Errorf("the block %q was not run", name)
		}
	}
}
