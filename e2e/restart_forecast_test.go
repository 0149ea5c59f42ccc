//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// TestForecastDifferential gives one member of three random records, settings and credentials. It takes
// the forecasts of a restart and of verify, empties the disk, and starts the node. All three must agree.
//
// ETCDINIT_FORECAST_CASES is the number of cases, and ETCDINIT_FORECAST_SEED the seed of the first. Odd
// seeds run on a cluster with TLS and authentication.
func TestForecastDifferential(t *testing.T) {
	t.Parallel()
	first := numberFromEnv(t, "ETCDINIT_FORECAST_SEED", 1)
	cases := numberFromEnv(t, "ETCDINIT_FORECAST_CASES", 24)
	for parity, name := range []string{"plain", "secure"} {
		t.Run(name, func(t *testing.T) {
			forEveryChangeIf(t, name == "plain")
			t.Parallel()
			c := newForecastCluster(t, name == "secure")
			outcomes := make(map[string]int)
			for seed := first; seed < first+cases; seed++ {
				if seed%2 == uint64(parity) {
					outcomes[c.compare(seed)]++
				}
			}
			t.Logf("outcomes: %v", outcomes)
			if cases >= 24 && !t.Failed() && (outcomes["replace"] == 0 || outcomes["stop"] == 0) {
				t.Error("the cases lack a replacement or a refusal")
			}
		})
	}
}

// TestForecastWithClientsOnLoopback: an empty node cannot reach the client port of any other member.
func TestForecastWithClientsOnLoopback(t *testing.T) {
	t.Parallel()
	c := &forecastCluster{cluster: newCluster(t, shape{size: 3, family: "4"}), version: "3.6"}
	c.node = c.hosts[2]
	c.Script(c.dns, c.zone.Answer)
	fc := &forecastCase{env: map[string]string{"ETCDINIT_IF_RUNNING": "replace", "ETCDINIT_REPLACE_AFTER": "1s"}}
	var etcd *lab.Proc
	for _, h := range c.hosts {
		etcd = h.Etcd(c.version, append(c.StockArgs(h, c.hosts, "data", "new"), "--advertise-client-urls=http://127.0.0.1:2379")...)
	}
	c.Healthy(c.hosts...)
	c.node.Put("after", "all members have published")
	etcd.Stop()
	restart := c.run(fc, time.Minute, "init", "--size=3")
	wantAll(t, "the restart", restart.Stderr, "if this disk is lost: wait, then stop (34)", "cause: no other voter advertises")
	c.node.Wipe("data")
	if start := c.run(fc, 3*time.Second, "init", "--size=3"); start.Status != 34 {
		t.Errorf("the empty node exits with %d, want 34:\n%s", start.Status, start.Stderr)
	}
}

// forecastCluster is a running cluster whose third member is off. That node has its data in "saved".
type forecastCluster struct {
	*cluster
	version string
	node    *lab.Host
	spare   *lab.Host // a machine without etcd
	script  *lab.Script
}

const rootLogin = "root:secret"

func newForecastCluster(t *testing.T, secure bool) *forecastCluster {
	t.Helper()
	c := &forecastCluster{cluster: newCluster(t, shape{size: 3, tls: secure, family: "4"}), version: lab.Newest}
	if secure {
		c.version = "3.5"
	}
	c.node = c.hosts[2]
	c.spare = c.Node("m4")
	c.script = c.Script(c.dns, c.zone.Answer)
	c.init()
	procs := c.start(c.version)
	if secure {
		for _, args := range []string{
			"user add " + rootLogin, "role add root", "user grant-role root root", "user add reader:secret", "auth enable",
		} {
			c.node.Etcdctl(strings.Fields(args)...)
		}
		c.node.Write("password", "secret\n")
		outsider, _ := c.NewCA("outsider").Issue([]string{"outsider"}, nil)
		c.node.Write("pki/outsider.crt", outsider)
	}
	c.node.MustRun("mkdir", "snapshots")
	c.save(procs[2])
	return c
}

// save stops the node's etcd, and keeps its data for the next cases.
func (c *forecastCluster) save(etcd *lab.Proc) {
	etcd.Stop()
	c.node.Wipe("saved")
	c.node.MustRun("mv", "data", "saved")
}

// forecastCase is what the node gets at its next starts.
type forecastCase struct {
	choices []string
	zone    *lab.Zone // nil if the name server does not answer
	config  string
	env     map[string]string
}

// pick applies one of the changes with the given probability.
func (fc *forecastCase) pick(r *rand.Rand, probability float64, changes map[string]func()) {
	names := slices.Sorted(maps.Keys(changes))
	name := names[r.IntN(len(names))]
	if r.Float64() < probability {
		fc.choices = append(fc.choices, name)
		changes[name]()
	}
}

func (fc *forecastCase) set(name, value string) func() {
	return func() { fc.env["ETCDINIT_"+name] = value }
}

func (fc *forecastCase) add(line string) func() { return func() { fc.config += line + "\n" } }

// records returns a zone with SRV records for the members. Its TTL is 0, so that no answer counts as stale.
func (c *forecastCluster) records(members []*lab.Host, withAddress ...*lab.Host) *lab.Zone {
	service := "_etcd-server"
	if c.TLS {
		service += "-ssl"
	}
	return lab.NewZone("example.org", 0).SRV(service, 2380, members...).Addrs(withAddress...)
}

func (c *forecastCluster) newCase(seed uint64) *forecastCase {
	r := rand.New(rand.NewPCG(seed, 0))
	all := append(slices.Clone(c.hosts), c.spare)
	fc := &forecastCase{
		zone: c.records(c.hosts, all...), config: c.Config(),
		env: map[string]string{"ETCDINIT_IF_RUNNING": "replace", "ETCDINIT_REPLACE_AFTER": "1s", "ETCDINIT_ETCD_VERSION": c.version + ".0"},
	}
	if r.IntN(3) == 0 {
		c.varyList(r, fc)
	} else {
		c.varySource(r, fc, all)
	}
	fc.pick(r, 0.15, map[string]func(){"refuse": fc.set("IF_RUNNING", ""), "join": fc.set("IF_RUNNING", "join")})
	fc.pick(r, 0.3, map[string]func(){
		"restore":  fc.set("RESTORE_SNAPSHOT", "snapshots/"),
		"existing": fc.add("initial-cluster-state: existing"),
	})
	fc.pick(r, 0.25, map[string]func(){
		"short timeout":         fc.set("REPLACE_AFTER", "1h"),
		"missing password file": func() { fc.env["ETCDINIT_PASSWORD_FILE"] = "absent" },
		"wrong self-name":       fc.set("SELF_NAME", "m9"),
		"wrong if-running":      fc.set("IF_RUNNING", "Replace"),
		"wrong replace-after":   fc.set("REPLACE_AFTER", "300"),
		"wrong mark":            fc.set("REQUIRE_MARK", "/var/lib/etcd/.volume"),
		"wrong location":        fc.set("RESTORE_SNAPSHOT", "ftp://example.org/snapshots"),
	})
	if c.TLS && fc.env["ETCDINIT_PASSWORD_FILE"] == "" {
		fc.env["ETCDINIT_USER"] = rootLogin
		fc.pick(r, 0.5, map[string]func(){
			"no password":    fc.set("USER", ""),
			"wrong password": fc.set("USER", "root:wrong"),
			"unknown user":   fc.set("USER", "nobody:secret"),
			"not root":       fc.set("USER", "reader:secret"),
			"wrong CA":       fc.set("CACERT", "pki/outsider.crt"),
			"password file": func() {
				fc.env["ETCDINIT_USER"] = ""
				fc.env["ETCDINIT_PASSWORD_FILE"] = "password"
			},
		})
	}
	return fc
}

// varySource makes a case with SRV records.
func (c *forecastCluster) varySource(r *rand.Rand, fc *forecastCase, all []*lab.Host) {
	fc.env["ETCDINIT_SIZE"] = "3"
	publish := func(members ...*lab.Host) func() { return func() { fc.zone = c.records(members, all...) } }
	advertise := func(h *lab.Host) func() {
		return fc.add("initial-advertise-peer-urls: " + strings.Replace(h.Endpoint(), ":2379", ":2380", 1))
	}
	fc.pick(r, 0.5, map[string]func(){
		"extra record":       publish(all...),
		"missing record":     publish(all[0], c.node),
		"no own record":      publish(all[0], all[1], c.spare),
		"another machine":    publish(all[0], c.node, c.spare),
		"no records":         publish(),
		"missing address":    func() { fc.zone = c.records(c.hosts, all[0], c.node) },
		"dead name server":   func() { fc.zone = nil },
		"larger size":        fc.set("SIZE", "5"),
		"advertised address": advertise(c.node),
		"foreign address":    advertise(c.spare),
	})
}

// varyList makes a case with initial-cluster.
func (c *forecastCluster) varyList(r *rand.Rand, fc *forecastCase) {
	fc.choices = append(fc.choices, "initial-cluster")
	own := c.URL(c.node, 2380)
	entry := func(h *lab.Host) string { return h.Name + "=" + respell(r, c.URL(h, 2380)) }
	list := []string{entry(c.hosts[0]), entry(c.hosts[1]), entry(c.node)}
	fc.pick(r, 0.6, map[string]func(){
		"list of one": func() { list = list[2:] },
		"stale list":  func() { list[1] = entry(c.spare) },
		"second peer URL": func() {
			second := strings.Replace(c.node.Endpoint(), ":2379", ":2380", 1)
			list = append(list, c.node.Name+"="+second)
			own += "," + second
		},
	})
	fc.config = strings.Replace(fc.config, "discovery-srv: example.org\n", "", 1)
	fc.config += fmt.Sprintf("name: %s\ninitial-cluster: %s\ninitial-advertise-peer-urls: %s\nadvertise-client-urls: %s\n",
		c.node.Name, strings.Join(list, ","), own, c.URL(c.node, 2379))
}

// prediction is a forecast's outcome in JSON.
type prediction struct {
	Action          string
	Status, Members int
}

type forecastReport struct {
	Forecast struct{ DiskLost, AllDisksLost prediction }
}

// run runs a command of etcdinit with the case's settings.
func (c *forecastCluster) run(fc *forecastCase, timeout time.Duration, args ...string) lab.Result {
	c.node.Clearenv()
	for name, value := range fc.env {
		c.node.Setenv(name, value)
	}
	c.node.Setenv("ETCDINIT_TIMEOUT", timeout.String())
	return c.node.Run(etcdinit, append(args, "--config-file=etcd.yaml", "--log-format=console")...)
}

// compare runs one case, and returns the action that was forecast.
func (c *forecastCluster) compare(seed uint64) string {
	c.t.Helper()
	const short, long = 3 * time.Second, time.Minute
	fc := c.newCase(seed)
	name := fmt.Sprintf("seed %d %q", seed, fc.choices)
	c.script.Answer(func(q lab.Query) *dns.Msg {
		switch {
		case q.From != c.node:
			return c.zone.Answer(q)
		case fc.zone == nil:
			return nil
		}
		return fc.zone.Answer(q)
	})
	c.node.Write("etcd.yaml", fc.config)
	c.node.Wipe("data")
	c.node.MustRun("cp", "-a", "--sparse=always", "saved", "data")

	restart := c.run(fc, short, "init", "--config-out=run.yaml", "--output=json")
	if restart.Status != 0 {
		if !slices.Contains(fc.choices, "wrong self-name") { // discovery may then name another member, or none
			c.t.Errorf("%s: the restart exits with %d:\n%s", name, restart.Status, restart.Stderr)
		}
		return "no restart"
	}
	verify := c.run(fc, short, "verify", "--output=json")
	var logged, verified forecastReport
	if json.Unmarshal([]byte(restart.Stdout), &logged) != nil ||
		json.Unmarshal([]byte(verify.Stdout), &verified) != nil || logged != verified {
		c.t.Errorf("%s: the restart forecasts %+v, and verify %+v\n%s", name, logged, verified, verify.Stderr)
	}
	want := logged.Forecast.DiskLost
	if want.Action == "unknown" {
		if fc.zone != nil {
			c.t.Errorf("%s: no forecast, although the name server answers:\n%s", name, restart.Stderr)
		}
		return want.Action
	}
	if fc.zone == nil && want.Action != "stop" {
		c.t.Errorf("%s: the forecast is %+v without an answer of the name server", name, want)
		return want.Action
	}

	timeout := long
	if want.Action == "wait" {
		timeout = short
	} else if slices.ContainsFunc(fc.choices, isIncomplete) { // a false forecast must not take long
		timeout = 10 * time.Second
	}
	c.node.Wipe("data")
	start := c.run(fc, timeout, "init", "--config-out=run.yaml")
	got := prediction{Action: "stop", Status: start.Status}
	if start.Took >= timeout {
		got.Action = "wait"
	}
	if start.Status == 0 {
		got = c.finishJoin(fc)
	}
	if got != want {
		c.t.Errorf("%s: the forecast is %+v, and the empty node does %+v\nrestart:\n%s\nstart:\n%s",
			name, want, got, restart.Stderr, start.Stderr)
	}
	return want.Action
}

func isIncomplete(choice string) bool {
	return slices.Contains([]string{"missing record", "no own record", "no records", "missing address", "larger size"}, choice)
}

// finishJoin makes the node's new member a voter, and checks that it has replaced the old one.
func (c *forecastCluster) finishJoin(fc *forecastCase) prediction {
	c.t.Helper()
	etcd := c.node.Etcd(c.version, "--config-file", "run.yaml")
	if r := c.run(fc, time.Minute, "promote", "--wait"); r.Status != 0 {
		c.t.Fatalf("promote exits with %d:\n%s", r.Status, r.Stderr)
	}
	c.node.Clearenv()
	if c.TLS {
		c.node.Setenv("ETCDCTL_USER", rootLogin)
	}
	c.Healthy(c.node)
	members := c.node.Members()
	c.save(etcd)
	if len(members) != len(c.hosts) {
		return prediction{Action: "join"}
	}
	return prediction{Action: "replace"}
}
