//go:build e2e

package e2e

import (
	"archive/zip"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// readme is the text of README.md, and the blocks that this test has run.
type readme struct {
	t     *testing.T
	text  string
	known map[string]bool
}

// block is a block of commands by its name.
func (r *readme) block(name string) string {
	r.t.Helper()
	r.known[name] = true
	m := regexp.MustCompile("(?s)\n<!-- run: " + regexp.QuoteMeta(name) + " -->\n```sh\n(.*?\n)```").FindStringSubmatch(r.text)
	if m == nil {
		r.t.Fatalf("README.md has no block %s", name)
	}
	return m[1]
}

// span is the one inline command that begins with these words.
func (r *readme) span(words string) string {
	r.t.Helper()
	m := regexp.MustCompile("`("+regexp.QuoteMeta(words)+"[^`]*)`").FindAllStringSubmatch(r.text, -1)
	if len(m) != 1 {
		r.t.Fatalf("README.md has %d commands that begin with %q", len(m), words)
	}
	return m[0][1]
}

// room gives a host its own /etc, /var/lib, /var/log, /run and /usr, as a machine has.
// What is installed in /usr stays in memory.
const room = `
mkdir -p machine/etc machine/lib/dpkg machine/log machine/usr machine/run/etcd machine/run/etcdinit
cp -a /etc/. machine/etc/
cp -a /var/lib/dpkg/status machine/lib/dpkg/ || true
mount -t tmpfs machine machine/usr
mkdir machine/usr/new machine/usr/work
mount -t overlay -o lowerdir=/usr,upperdir=machine/usr/new,workdir=machine/usr/work machine /usr
mount --bind machine/etc /etc
mount --bind machine/lib /var/lib
mount --bind machine/log /var/log
mount --bind machine/run /run
cp "$0"/etcd "$0"/etcdctl /usr/local/bin/
mkdir -p /etc/etcd`

// TestReadme runs the commands of README.md word for word: three machines install the
// archive and a fourth the package; they get the config file, start, check, add a
// member, lose a disk, leave etcdinit and restore. Archive and package are built from
// this tree; only the host of their URLs is replaced.
func TestReadme(t *testing.T) {
	t.Parallel()
	if runtime.GOARCH != "amd64" {
		t.Skip("README.md names the archive for amd64")
	}
	text, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	r := &readme{t: t, text: string(text), known: map[string]bool{"stages": true, "deploy/kubernetes": true}}

	c := &cluster{Lab: lab.New(t), t: t, shape: shape{size: 3, family: "4"}}
	c.Require("coredns", "etcd-3.7/etcd", "etcd-3.7/etcdctl", "dpkg")
	c.dns = c.host("dns")
	for i := range 4 {
		c.hosts = append(c.hosts, c.host(fmt.Sprintf("etcd-%d", i+1)))
	}
	all := c.hosts
	c.hosts = all[:3]
	c.UseDNS(append(all, c.dns), c.dns)
	c.zone = c.records()
	c.CoreDNS(c.dns, c.zone)
	site := releases(t, c)

	config := regexp.MustCompile("(?s)\n```yaml\n(.*?)```").FindStringSubmatch(r.text)[1]
	archive, pack := r.block("archive"), r.block("package")
	c.Each(all, func(h *lab.Host) {
		h.MustRun("sh", "-ec", room, filepath.Dir(c.Tool("etcd-3.7/etcd")))
		install := archive
		if h == all[3] {
			install = pack
		}
		h.MustRun("sh", "-ec", strings.ReplaceAll(install, "https://github.com", site))
		h.Write("machine/etc/etcd/etcd.yaml", config)
	})
	const get = "etcdctl get --print-value-only greeting"
	start := "exec " + r.block("start") // the shell is replaced by the command, so that it gets signals
	running := map[*lab.Host][]*lab.Proc{}
	launch := func(h *lab.Host, line string) {
		running[h] = append(running[h], h.Start("sh", "-ec", line))
	}
	for _, h := range c.hosts {
		launch(h, start)
	}
	healthy := func(n int) {
		t.Helper()
		c.Eventually("the check of README.md", 30*time.Second, func() error {
			if got := all[0].Run("sh", "-ec", r.block("check")); got.Status != 0 || strings.Count(got.Stdout+got.Stderr, "is healthy") != n {
				return errors.New(got.Stdout + got.Stderr)
			}
			return nil
		})
	}
	healthy(3)
	all[0].MustRun("sh", "-ec", "etcdctl put greeting hello")
	if got := all[2].MustRun("sh", "-ec", get); got != "hello\n" {
		t.Fatalf("the third machine reads %q", got)
	}

	// One more machine, with the single command; in the end it votes.
	c.hosts = all
	c.zone = c.records()
	c.UpdateCoreDNS(c.dns, c.zone)
	launch(all[3], "exec "+r.span("etcdinit exec --size 4 --if-running=join"))
	c.Eventually("the fourth machine votes", 60*time.Second, func() error {
		list := all[0].Run("sh", "-ec", "etcdctl member list").Stdout
		if strings.Count(list, ", false\n") != 4 || !strings.Contains(list, "etcd-4") {
			return errors.New(list)
		}
		return nil
	})

	// A disk is lost: 42 and the commands that replace the member.
	running[all[1]][0].Kill()
	all[1].Wipe("machine/lib/etcd")
	lost := all[1].Run("sh", "-ec", strings.Replace(start, "--size 3", "--size 4", 1))
	if lost.Status != 42 || !strings.Contains(lost.Stderr, "etcdinit members remove ") || !strings.Contains(lost.Stderr, "--if-running=join") {
		t.Errorf("a lost disk: status %d\n%s", lost.Status, lost.Stderr)
	}

	// Leave etcdinit: stock etcd needs only the file that etcdinit has written.
	running[all[2]][0].Stop()
	all[2].MustRun("sh", "-ec", strings.Replace(r.span("etcdinit init --config-file"), "--size 3", "--size 4", 1))
	launch(all[2], "exec etcd --config-file /etc/etcd/plain.yaml")
	c.Eventually("etcd without etcdinit", 30*time.Second, func() error {
		if got := all[2].Run("sh", "-ec", get); got.Stdout != "hello\n" {
			return errors.New(got.Stderr)
		}
		return nil
	})

	// Every disk is lost; the snapshot restores the keys.
	all[0].MustRun("sh", "-ec", "etcdctl snapshot save /var/lib/snapshot.db")
	c.hosts = all[:3]
	c.zone = c.records()
	c.UpdateCoreDNS(c.dns, c.zone)
	snapshot := all[0].Read("machine/lib/snapshot.db")
	c.Each(all, func(h *lab.Host) {
		for _, p := range running[h] {
			p.Kill()
		}
		h.Wipe("machine/lib/etcd")
		h.Write("machine/lib/snapshot.db", snapshot)
	})
	for _, h := range c.hosts {
		launch(h, "exec "+r.span("etcdinit exec --size 3 --restore-snapshot"))
	}
	healthy(3)
	if got := all[1].MustRun("sh", "-ec", get); got != "hello\n" {
		t.Errorf("after the restore, the second machine reads %q", got)
	}

	// A node is removed.
	for _, p := range running[all[2]] {
		p.Kill()
	}
	c.hosts = all[:2]
	c.zone = c.records()
	c.UpdateCoreDNS(c.dns, c.zone)
	all[0].MustRun("sh", "-ec", strings.Replace(r.span("etcdinit members remove --config-file"), "NAME", all[2].Name, 1))
	c.Eventually("two members", 10*time.Second, func() error {
		if list := all[0].Run("sh", "-ec", "etcdctl member list").Stdout; strings.Count(list, "\n") != 2 {
			return errors.New(list)
		}
		return nil
	})

	for _, m := range regexp.MustCompile(`(?m)^<!-- run: (\S+) -->$`).FindAllStringSubmatch(r.text, -1) {
		if !r.known[m[1]] {
			t.Errorf("nobody runs the block %s of README.md", m[1])
		}
	}
}

// TestHelpExamples runs every example of the help texts, word for word, on three machines at
// the same time: each must end with status 0.
func TestHelpExamples(t *testing.T) {
	text, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	config := regexp.MustCompile("(?s)\n```yaml\n(.*?)```").FindStringSubmatch(string(text))[1]
	c := &cluster{Lab: lab.New(t), t: t, shape: shape{size: 3, family: "4"}}
	c.dns = c.host("dns")
	c.hosts = c.Hosts("etcd-1", "etcd-2", "etcd-3")
	c.UseDNS(c.hosts, c.dns)
	c.zone = c.records()
	c.CoreDNS(c.dns, c.zone)
	c.Each(c.hosts, func(h *lab.Host) {
		h.MustRun("sh", "-ec", room+"\ncp $1 /usr/local/bin/", filepath.Dir(c.Tool("etcd-3.7/etcd")), etcdinit)
		h.Write("machine/etc/etcd/etcd.yaml", config)
	})
	example := regexp.MustCompile(`(?m)^ {6}((?:etcdinit|etcd) (?:.*\\\n)*.*)$`)
	for _, command := range [][]string{{"--help"}, {"init", "--help"}, {"exec", "--help"}} {
		examples := example.FindAllStringSubmatch(c.hosts[0].MustRun(etcdinit, command...), -1)
		if len(examples) < 2 {
			t.Errorf("etcdinit %s shows %d examples", strings.Join(command, " "), len(examples))
		}
		for i, m := range examples {
			line := m[1]
			t.Log(line)
			if strings.HasPrefix(line, "etcdinit ") { // an etcd uses the result of the line before it
				c.Each(c.hosts, func(h *lab.Host) { h.Wipe("machine/lib/etcd") })
			}
			if strings.HasPrefix(line, "etcdinit init") {
				c.Each(c.hosts, func(h *lab.Host) { h.MustRun("sh", "-ec", line) })
				continue
			}
			if i == 0 && !strings.HasPrefix(line, "etcdinit exec") {
				t.Fatalf("an example begins with %s", line)
			}
			var procs []*lab.Proc
			for _, h := range c.hosts {
				procs = append(procs, h.Start("sh", "-ec", "exec "+line))
			}
			c.Eventually(line, 30*time.Second, func() error {
				got := c.hosts[0].Run("sh", "-ec", "etcdctl endpoint health --cluster")
				if strings.Count(got.Stdout+got.Stderr, "is healthy") != 3 {
					return errors.New(got.Stdout + got.Stderr)
				}
				return nil
			})
			for _, p := range procs {
				p.Kill()
			}
		}
	}
}

// releases serves the files of a release, built from this tree, and returns the URL that
// replaces https://github.com.
func releases(t *testing.T, c *cluster) string {
	t.Helper()
	root, dir := "..", t.TempDir()
	version := readmeVersion(t)
	at := filepath.Join(dir, "etcdinit", "etcdinit", "releases", "download", version)
	for _, tool := range []string{"tools/release", "tools/packages"} {
		build := exec.CommandContext(t.Context(), tool, at)
		build.Dir = root
		build.Env = append(os.Environ(), "GO_PLATFORMS=linux/amd64", "VERSION="+version, "DIST="+at)
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", tool, err, out)
		}
	}
	listener := c.dns.Listen(c.dns.Addr4().String() + ":80")
	server := &http.Server{Handler: http.FileServer(http.Dir(dir)), ReadHeaderTimeout: 10 * time.Second}
	done := make(chan struct{})
	go func() { defer close(done); _ = server.Serve(listener) }() // ends with Close
	t.Cleanup(func() { _ = server.Close(); <-done })
	return "http://" + c.dns.Addr4().String()
}

// readmeVersion is the release that README.md installs.
func readmeVersion(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile(`go install \S+@(v[0-9.]+)`).FindSubmatch(text)
	if m == nil {
		t.Fatal("README.md has no go install")
	}
	return string(m[1])
}

// TestGoInstall runs the command of README.md with this tree instead of the tag.
func TestGoInstall(t *testing.T) {
	text, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	r := &readme{t: t, text: string(text), known: map[string]bool{}}
	install := r.span("go install ")
	const module = "github.com/etcdinit/etcdinit"
	version := readmeVersion(t)
	proxy, cache, bin := t.TempDir(), t.TempDir(), t.TempDir()
	at := filepath.Join(proxy, module, "@v")
	goMod, err := os.ReadFile("../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if err = errors.Join(os.MkdirAll(at, 0o755),
		os.WriteFile(filepath.Join(at, "list"), []byte(version+"\n"), 0o644),
		os.WriteFile(filepath.Join(at, version+".info"), []byte(`{"Version":"`+version+`"}`), 0o644),
		os.WriteFile(filepath.Join(at, version+".mod"), goMod, 0o644),
		zipModule(filepath.Join(at, version+".zip"), "..", module+"@"+version+"/")); err != nil {
		t.Fatal(err)
	}
	modules, err := exec.CommandContext(t.Context(), "go", "env", "GOMODCACHE").Output()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", install)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "GOPROXY=file://"+proxy+",file://"+filepath.Join(strings.TrimSpace(string(modules)), "cache", "download"),
		"GOMODCACHE="+cache, "GONOSUMDB=*", "GOFLAGS=-modcacherw -trimpath", "GOBIN="+bin, "CGO_ENABLED=0")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", install, err, out)
	}
	out, err = exec.CommandContext(t.Context(), filepath.Join(bin, "etcdinit"), "version").Output()
	if err != nil || !strings.Contains(string(out), version) {
		t.Errorf("version: %v\n%s", err, out)
	}
}

// zipModule writes the module below root in the form of a module proxy.
func zipModule(name, root, prefix string) (err error) {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	w := zip.NewWriter(file)
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			_, nested := os.Stat(filepath.Join(path, "go.mod"))
			if base := filepath.Base(path); path != root &&
				(nested == nil || base == ".git" || base == ".cache" || base == "bin" || base == "dist") {
				return fs.SkipDir
			}
			return nil
		}
		if !d.Type().IsRegular() {
			return nil
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		out, err := w.Create(prefix + filepath.ToSlash(rel))
		if err != nil {
			return err
		}
		_, err = out.Write(data)
		return err
	})
	return errors.Join(err, w.Close())
}
