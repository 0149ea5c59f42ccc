//go:build kubernetes

package kubernetes

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// timeline is one start of a cluster, from "kubectl apply" to the first write, read from the logs of
// the programs.
type timeline struct {
	Way   string    `json:"way"`
	Start time.Time `json:"start"`
	Ms    float64   `json:"ms"` // until the first write
	Spans []span    `json:"spans"`
	Log   []string  `json:"log"` // lines that explain a slow run
}

// span is one step on the way. Who is one of lanes.
type span struct {
	Pod  string  `json:"pod"`
	Who  string  `json:"who"`
	What string  `json:"what"`
	From float64 `json:"from"` // milliseconds since the start
	To   float64 `json:"to"`
}

// lanes are the programs that take time, with their colours.
func lanes() [][2]string {
	return [][2]string{{"Kubernetes", "#64748b"}, {"DNS", "#b45309"}, {"barrier", "#0f766e"}, {"etcdinit", "#15803d"}, {"etcd", "#4338ca"}}
}

func (l *timeline) at(t time.Time) float64 { return float64(t.Sub(l.Start).Microseconds()) / 1000 }

func (l *timeline) add(pod, who, what string, from, to time.Time) {
	if !from.IsZero() && !to.IsZero() {
		l.Spans = append(l.Spans, span{pod, who, what, l.at(from), l.at(to)})
	}
}

// container has the times of one container in the logs of containerd and the kubelet.
type container struct {
	name                    string
	create, started, exited time.Time
}

// podTimes has the times of one pod there.
type podTimes struct {
	name, uid           string
	known, sandbox, net time.Time // the kubelet knows it; its sandbox was started, and has an address
	containers          []*container
}

// record makes the timeline of a start that has just ended.
func record(t *testing.T, way, ns string, start time.Time, took time.Duration) *timeline {
	t.Helper()
	dir, _ := work(t)
	found := map[string]*podTimes{}
	for name, p := range pods(t, ns) {
		found[name] = &podTimes{name: name, uid: p.Metadata.UID}
	}
	l := &timeline{Way: way, Start: start, Ms: float64(took.Microseconds()) / 1000}
	l.read(t, dir, ns, found)
	return l
}

// read gets the times of these pods from the files in the cluster's folder.
func (l *timeline) read(t *testing.T, dir, ns string, found map[string]*podTimes) {
	t.Helper()
	eachLine(t, filepath.Join(dir, "log/kubelet.log"), func(line string) { l.kubelet(line, ns, found) })
	sandboxes := map[string]*podTimes{}
	containers := map[string]*container{}
	eachLine(t, filepath.Join(dir, "log/containerd.log"), func(line string) { runtime(line, found, sandboxes, containers) })
	for _, name := range slices.Sorted(maps.Keys(found)) {
		p := found[name]
		l.add(name, "Kubernetes", "apply, schedule", l.Start, p.known)
		l.add(name, "Kubernetes", "volumes", p.known, p.sandbox)
		l.add(name, "Kubernetes", "sandbox, network", p.sandbox, p.net)
		last := p.net
		for _, c := range p.containers {
			l.add(name, "Kubernetes", "until "+c.name+" is created", last, c.create)
			l.add(name, "Kubernetes", "start of "+c.name, c.create, c.started)
			last = l.inside(t, dir, ns, p, c)
		}
	}
	slices.SortStableFunc(l.Spans, func(a, b span) int { return cmp.Or(strings.Compare(a.Pod, b.Pod), cmp.Compare(a.From, b.From)) })
}

func eachLine(t *testing.T, path string, fn func(string)) {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		fn(lines.Text())
	}
	if err := lines.Err(); err != nil {
		t.Fatal(err)
	}
}

var (
	kubeletLine = regexp.MustCompile(`^[IWE](\d{4} [0-9:.]+) .*?\] (.*)`)
	runtimeLine = regexp.MustCompile(`^time="([^"]+)" level=\w+ msg="((?:[^"\\]|\\.)*)"(?: id=(\w+))?`)
	ranSandbox  = regexp.MustCompile(
		`^RunPodSandbox for &PodSandboxMetadata\{Name:\S+,Uid:([0-9a-f-]+),.*?\}(?: returns sandbox id \\"(\w+)\\")?$`)
	inSandbox = regexp.MustCompile(`^CreateContainer within sandbox \\"(\w+)\\" for (?:container ` +
		`)?&ContainerMetadata\{Name:([^,]+),.*?\}(?: returns container id \\"(\w+)\\")?$`)
	startedLine = regexp.MustCompile(`^StartContainer for \\"(\w+)\\" returns successfully$`)
)

// kubelet reads a line of the kubelet's log about a pod.
func (l *timeline) kubelet(line, ns string, found map[string]*podTimes) {
	m := kubeletLine.FindStringSubmatch(line)
	if m == nil {
		return
	}
	at, err := time.ParseInLocation("20060102 15:04:05.000000", l.Start.Format("2006")+m[1], time.Local)
	if err != nil || at.Before(l.Start) {
		return
	}
	for name, p := range found {
		if !strings.Contains(m[2], `"`+ns+"/"+name+`"`) {
			continue
		}
		if strings.HasPrefix(m[2], `"SyncLoop ADD"`) && p.known.IsZero() {
			p.known = at
		}
		if strings.HasPrefix(m[2], `"SyncLoop`) || line[0] == 'E' {
			l.Log = append(l.Log, fmt.Sprintf("%7.0f ms kubelet %s", l.at(at), m[2]))
		}
	}
}

// runtime reads a line of containerd's log about a sandbox or a container.
func runtime(line string, found, sandboxes map[string]*podTimes, containers map[string]*container) {
	m := runtimeLine.FindStringSubmatch(line)
	if m == nil {
		return
	}
	at, err := time.Parse(time.RFC3339Nano, m[1])
	if err != nil {
		return
	}
	if r := ranSandbox.FindStringSubmatch(m[2]); r != nil {
		for _, p := range found {
			switch {
			case p.uid != r[1]:
			case r[2] == "":
				p.sandbox = at
			default:
				p.net, sandboxes[r[2]] = at, p
			}
		}
	}
	if r := inSandbox.FindStringSubmatch(m[2]); r != nil && sandboxes[r[1]] != nil {
		p := sandboxes[r[1]]
		if r[3] == "" {
			p.containers = append(p.containers, &container{name: r[2], create: at})
		} else if i := slices.IndexFunc(p.containers, func(c *container) bool { return c.name == r[2] && c.started.IsZero() }); i >= 0 {
			containers[r[3]] = p.containers[i]
		}
	}
	if r := startedLine.FindStringSubmatch(m[2]); r != nil && containers[r[1]] != nil {
		containers[r[1]].started = at
	}
	if m[2] == "shim disconnected" && containers[m[3]] != nil {
		containers[m[3]].exited = at
	}
}

// inside adds the steps in the logs of a container's programs, and returns when the container ended,
// if it did.
func (l *timeline) inside(t *testing.T, dir, ns string, p *podTimes, c *container) (done time.Time) {
	t.Helper()
	done = c.exited
	reports, err := filepath.Glob(filepath.Join(dir, "kubelet/root/pods", p.uid, "containers", c.name, "*"))
	if err != nil {
		t.Fatal(err)
	}
	withReport := false
	for _, path := range reports {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		var report struct {
			Spans []struct {
				Step  string
				Start time.Time
				Ms    float64
			}
		}
		if json.Unmarshal(data, &report) != nil {
			continue // etcd's last lines
		}
		withReport = len(report.Spans) > 0
		for _, s := range report.Spans {
			who := cmp.Or(map[string]string{"discover": "DNS", "rendezvous": "barrier"}[s.Step], "etcdinit")
			end := s.Start.Add(time.Duration(s.Ms * float64(time.Millisecond)))
			l.add(p.name, who, s.Step, s.Start, end)
			if !c.exited.IsZero() {
				done = end // what comes then is the kubelet's
			}
		}
	}
	logs, err := filepath.Glob(filepath.Join(dir, "kubelet/podlogs", ns+"_"+p.name+"_"+p.uid, c.name, "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	var first, met, left, began, elected, serves time.Time
	for _, path := range logs {
		eachLine(t, path, func(line string) {
			f := strings.SplitN(line, " ", 4) // time, stream, whole or part, text
			at, err := time.Parse(time.RFC3339Nano, f[0])
			var said struct{ Msg, Caller string }
			if err != nil || len(f) < 4 || json.Unmarshal([]byte(f[3]), &said) != nil {
				return
			}
			ours := said.Caller == "" // only etcd logs its place in the source
			told := ours
			for _, moment := range []struct {
				at *time.Time
				is bool
			}{
				{&first, ours},
				{&met, ours && (said.Msg == "prepared data directory" || strings.Contains(said.Msg, "members ready"))},
				{&left, ours && strings.HasPrefix(said.Msg, "starting ")},
				{&began, !ours},
				{&elected, strings.Contains(said.Msg, "elected leader")},
				{&serves, strings.Contains(said.Msg, "ready to serve client requests")},
			} {
				if moment.is && moment.at.IsZero() {
					*moment.at, told = at, true
				}
			}
			if told {
				l.Log = append(l.Log, fmt.Sprintf("%7.0f ms %s/%s %s", l.at(at), p.name, c.name, f[3]))
			}
		})
	}
	if !withReport { // exec writes no report in a container; its log has rough times
		l.add(p.name, "DNS", "discover", first, met)
		l.add(p.name, "barrier", "rendezvous", met, left)
	}
	l.add(p.name, "etcd", "start, election", began, elected)
	l.add(p.name, "etcd", "until it serves", elected, serves)
	return done
}

// picture draws a row for each pod and each of lanes.
func (l *timeline) picture() string {
	const left, width, row = 150.0, 760.0, 17
	x := func(ms float64) float64 { return left + min(max(ms, 0), l.Ms)/l.Ms*width }
	var b strings.Builder
	text := func(x, y float64, anchor, color, s string) {
		fmt.Fprintf(&b, `<text x="%.1f" y="%.0f" text-anchor="%s" fill="%s">%s</text>`+"\n", x, y, anchor, color, html.EscapeString(s))
	}
	y := 44.0
	var names []string
	for _, s := range l.Spans {
		if !slices.Contains(names, s.Pod) {
			names = append(names, s.Pod)
		}
	}
	for _, pod := range names {
		text(10, y+12, "start", "#111827", pod)
		for _, lane := range lanes() {
			text(left-8, y+12, "end", lane[1], lane[0])
			for _, s := range l.Spans {
				if s.Pod != pod || s.Who != lane[0] || s.From > l.Ms {
					continue
				}
				wide := max(x(s.To)-x(s.From), 1)
				words := fmt.Sprintf("%s, %.0f ms", s.What, s.To-s.From)
				fmt.Fprintf(&b, `<rect x="%.1f" y="%.0f" width="%.1f" height="%d" fill="%s" fill-opacity=".3" stroke="%s"><title>%s</title></rect>`+
					"\n", x(s.From), y, wide, row-3, lane[1], lane[1], html.EscapeString(words))
				if wide > 5.6*float64(len(words)) {
					text(x(s.From)+4, y+11, "start", "#111827", words)
				}
			}
			y += row
		}
		y += 10
	}
	for ms := 0.0; ms <= l.Ms; ms += 500 {
		fmt.Fprintf(&b, `<path d="M%.1f 34V%.0f" stroke="#9ca3af" stroke-opacity=".4"/>`+"\n", x(ms), y)
		text(x(ms), y+14, "middle", "#6b7280", fmt.Sprintf("%g s", ms/1000))
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 930 %.0f" font-family="sans-serif" font-size="11">
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="10" y="20" font-size="14" fill="#111827">One start of three members (%s): from kubectl apply to the first write, %.2f s</text>
%s</svg>
`, y+24, html.EscapeString(l.Way), l.Ms/1000, b.String())
}

// keep writes the timeline and its picture next to the results.
func (l *timeline) keep(t *testing.T, name string) {
	t.Helper()
	out := os.Getenv("ETCDINIT_K8S_OUT")
	if out == "" {
		return
	}
	data, err := json.MarshalIndent(l, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(out, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	for ending, content := range map[string][]byte{".json": data, ".svg": []byte(l.picture())} {
		if err := os.WriteFile(path+ending, content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// TestTimeline reads a timeline from log lines of the kubelet, containerd, an agent and an etcd. It
// needs no cluster.
func TestTimeline(t *testing.T) {
	dir := t.TempDir()
	start := time.Date(2026, 12, 17, 7, 46, 6, 0, time.UTC)
	local := func(ms int) string {
		return start.Add(time.Duration(ms) * time.Millisecond).Local().Format("0102 15:04:05.000000")
	}
	utc := func(ms int) string { return start.Add(time.Duration(ms) * time.Millisecond).Format(time.RFC3339Nano) }
	for path, lines := range map[string][]string{
		"log/kubelet.log": {
			"I" + local(-9000) + `    2832 kubelet.go:2760] "SyncLoop ADD" source="api" pods=["etcd/etcd-0"]`, // an earlier pod
			"I" + local(800) + `    2832 kubelet.go:2760] "SyncLoop ADD" source="api" pods=["etcd/etcd-0"]`,
		},
		"log/containerd.log": {
			`time="` + utc(1100) + `" level=info msg="RunPodSandbox for &PodSandboxMetadata{Name:etcd-0,Uid:05-48,Namespace:etcd,Attempt:0,}"`,
			`time="` + utc(1700) +
				`" level=info msg="RunPodSandbox for &PodSandboxMetadata{Name:etcd-0,Uid:05-48,Namespace:etcd,Attempt:0,} returns sandbox id \"441a\""`,
			`time="` + utc(1750) +
				`" level=info msg="CreateContainer within sandbox \"441a\" for container &ContainerMetadata{Name:etcd,Attempt:0,}"`,
			`time="` + utc(1800) +
				`" level=info msg="CreateContainer within sandbox \"441a\" for &ContainerMetadata{Name:etcd,Attempt:0,} returns container id \"90f0\""`,
			`time="` + utc(2000) + `" level=info msg="StartContainer for \"90f0\" returns successfully"`,
		},
		"kubelet/root/pods/05-48/containers/etcd/1a2b": {
			`{"spans":[{"step":"discover","start":"` + utc(2010) + `","ms":90},{"step":"rendezvous","start":"` + utc(2100) + `","ms":50.5}]}`,
		},
		"kubelet/podlogs/etcd_etcd-0_05-48/etcd/0.log": {
			utc(2011) + ` stderr F {"level":"info","msg":"waiting for 2 of 3 peers"}`,
			utc(2200) + ` stderr F {"level":"info","caller":"etcdmain/etcd.go:40","msg":"Running: "}`,
			utc(2400) + ` stderr F {"level":"info","caller":"etcdserver/raft.go:1","msg":"raft.node: 1 elected leader 1 at term 2"}`,
			utc(2450) + ` stderr F {"level":"info","caller":"embed/serve.go:1","msg":"ready to serve client requests"}`,
		},
	} {
		path = filepath.Join(dir, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	l := &timeline{Way: "exec", Start: start, Ms: 2500}
	l.read(t, dir, "etcd", map[string]*podTimes{"etcd-0": {name: "etcd-0", uid: "05-48"}})
	var got []string
	for _, s := range l.Spans {
		got = append(got, fmt.Sprintf("%s %s: %s %.0f-%.0f", s.Pod, s.Who, s.What, s.From, s.To))
	}
	want := []string{
		"etcd-0 Kubernetes: apply, schedule 0-800", "etcd-0 Kubernetes: volumes 800-1100", "etcd-0 Kubernetes: sandbox, network 1100-1700",
		"etcd-0 Kubernetes: until etcd is created 1700-1750", "etcd-0 Kubernetes: start of etcd 1750-2000", "etcd-0 DNS: discover 2010-2100",
		"etcd-0 barrier: rendezvous 2100-2150", "etcd-0 etcd: start, election 2200-2400", "etcd-0 etcd: until it serves 2400-2450",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if picture := l.picture(); !strings.Contains(picture,
		"<title>start, election, 200 ms</title>") || !strings.Contains(strings.Join(l.Log, "\n"), "waiting for 2 of 3") {
		t.Errorf("the picture:\n%s\nthe log:\n%v", picture, l.Log)
	}
}
