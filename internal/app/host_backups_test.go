package app

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/etcdinit/etcdinit/internal/app/settings"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore/s3test"
	"github.com/etcdinit/etcdinit/internal/testkit/ownprocess"
)

const (
	savedName       = "etcd-20260102T030405.000Z-abcdef-r7.db"
	besideSnapshots = "the backup location has snapshots"
)

// backupHost is a host with one member, whose root directory is a temporary one.
type backupHost struct {
	t *testing.T
	// etc has the host's files, and packaged is the default location, which does not exist at first.
	root, etc, packaged, data string
	peerURL                   string
}

func newBackupHost(t *testing.T) *backupHost {
	t.Helper()
	root := t.TempDir()
	h := &backupHost{
		t: t, root: root, etc: filepath.Join(root, "etc", "etcd"), packaged: filepath.Join(root, settings.PackagedLocation),
		data: filepath.Join(root, "data"), peerURL: freeURL(t)[0].String(),
	}
	require.NoError(t, os.MkdirAll(h.etc, 0o700))
	config := "name: a\ndata-dir: " + h.data + "\nlisten-peer-urls: " + h.peerURL + "\nlisten-client-urls: " + freeURL(t)[0].String() + "\n"
	writeFiles(t, h.etc, map[string]string{"etcd.yaml": config, "second.yaml": strings.ReplaceAll(config, h.data, h.data+"2")})
	return h
}

// saveTo puts a file with a snapshot's name into dir, and returns dir.
func (h *backupHost) saveTo(dir string) string {
	h.t.Helper()
	require.NoError(h.t, os.MkdirAll(dir, 0o700))
	writeFiles(h.t, dir, map[string]string{savedName: "data"})
	return dir
}

func (h *backupHost) source() string { return "--discovery=static:?peer=a=" + h.peerURL }

// start runs init with the host's configuration file. A later flag overrides an earlier one.
func (h *backupHost) start(environ []string, status exit.Status, want string, more ...string) string {
	h.t.Helper()
	args := []string{
		"init", "--config-file=" + filepath.Join(h.etc, "etcd.yaml"), "--config-out=" + filepath.Join(h.root, "out.yaml"), h.source(),
	}
	return runWith(h.t, h.etc, environ, status, want, slices.Concat(args, more)...)
}

func TestEmptyStartBesideSnapshots(t *testing.T) {
	if ownprocess.Delegate(t) {
		return
	}
	location := func(dir string) []string { return []string{settings.LocationVariable + "=" + dir} }
	refuses := func(h *backupHost, environ []string, more ...string) {
		out := h.start(environ, exit.Unsafe, besideSnapshots, more...)
		assert.Contains(h.t, out, savedName)
		assert.NoDirExists(h.t, filepath.Join(h.data, "member"))
	}
	starts := func(h *backupHost, environ []string, more ...string) { h.start(environ, exit.Done, "seeded", more...) }
	for name, test := range map[string]func(*backupHost){
		"no backups":          func(h *backupHost) { starts(h, nil) },
		"an empty location":   func(h *backupHost) { starts(h, location(h.t.TempDir())) },
		"a configured one":    func(h *backupHost) { refuses(h, location(h.saveTo(h.t.TempDir()))) },
		"a dry run":           func(h *backupHost) { refuses(h, location(h.saveTo(h.t.TempDir())), "--dry-run") },
		"without the barrier": func(h *backupHost) { refuses(h, location(h.saveTo(h.t.TempDir())), "--bootstrap-quorum=none") },
		"empty by the flag":   func(h *backupHost) { starts(h, location(h.saveTo(h.t.TempDir())), "--restore-snapshot=") },
		"empty by the setting": func(h *backupHost) {
			starts(h, append(location(h.saveTo(h.t.TempDir())), settings.RestoreVariable+"="))
		},
		"the default location": func(h *backupHost) {
			h.saveTo(h.packaged)
			refuses(h, nil)
		},
		"the default location, but another one is configured": func(h *backupHost) {
			h.saveTo(h.packaged)
			starts(h, location(h.t.TempDir()))
		},
		"a second etcd": func(h *backupHost) {
			h.saveTo(h.packaged)
			starts(h, nil, "--config-file="+filepath.Join(h.etc, "second.yaml"))
		},
		"the etcd of another installer": func(h *backupHost) {
			h.saveTo(h.packaged)
			require.NoError(h.t, os.Remove(filepath.Join(h.etc, "etcd.yaml")))
			writeFiles(h.t, h.etc, map[string]string{"etcd.conf": "ETCD_DATA_DIR=" + h.data + "2\n"})
			refuses(h, nil, "--config-file="+filepath.Join(h.etc, "second.yaml"))
		},
		"a bucket in etcdinit.env, which the run has not loaded": func(h *backupHost) {
			server := s3test.Start(h.t)
			server.Put(h.t, "etcd/"+savedName, []byte("data"))
			file := append(environOf(server), location("s3://"+s3test.Bucket+"/etcd")...)
			writeFiles(h.t, h.etc, map[string]string{settings.EnvFile: strings.Join(file, "\n") + "\n"})
			refuses(h, nil)
		},
		"another tool's snapshot": func(h *backupHost) {
			dir := h.t.TempDir()
			writeFiles(h.t, dir, map[string]string{"README": "no snapshot"})
			starts(h, location(dir))
			require.NoError(h.t, os.Rename(filepath.Join(h.data, "member", "snap", "db"), filepath.Join(dir, "nightly.db")))
			require.NoError(h.t, os.RemoveAll(h.data))
			assert.Contains(h.t, h.start(location(dir), exit.Unsafe, besideSnapshots), "nightly.db")
		},
		"the advice": func(h *backupHost) {
			dir := h.saveTo(h.t.TempDir())
			out := h.start(location(dir), exit.Unsafe, settings.RestoreVariable+"="+dir+`/"`)
			assert.Regexp(h.t, "a new SNAPSHOT_LOCATION; only if .* move its snapshots away", out)
		},
		"a subfolder": func(h *backupHost) {
			dir := h.t.TempDir()
			folder := h.saveTo(filepath.Join(dir, "2026", "01"))
			assert.Contains(h.t, h.start(location(dir), exit.Unsafe, besideSnapshots), folder)
		},
		"a damaged etcdinit.env": func(h *backupHost) {
			damaged := map[string]string{settings.EnvFile: location(h.saveTo(h.t.TempDir()))[0] + "\n\x00"}
			writeFiles(h.t, h.etc, damaged)
			h.start(nil, exit.Config, settings.EnvFile+" is damaged")
			assert.NoDirExists(h.t, filepath.Join(h.data, "member"))
			require.NoError(h.t, os.Remove(filepath.Join(h.etc, settings.EnvFile)))
			starts(h, nil)
			writeFiles(h.t, h.etc, damaged)
			h.start(nil, exit.Done, "already initialised")
		},
		"a location that is not mounted": func(h *backupHost) {
			missing := location(filepath.Join(h.root, "unmounted"))
			h.start(missing, exit.Write, "cannot be checked for snapshots", "--dry-run") // A start would retry for a minute.
			assert.NoDirExists(h.t, filepath.Join(h.data, "member"))
			starts(h, nil)
			h.start(missing, exit.Done, "already initialised")
		},
	} {
		t.Run(name, func(t *testing.T) { test(newBackupHost(t)) })
	}
}

func TestForecastBesideSnapshots(t *testing.T) {
	if ownprocess.Delegate(t) {
		return
	}
	const bootstraps, stops = "if all disks are lost: start an empty cluster with 1 member", "if all disks are lost: stop (42)"
	h := newBackupHost(t)
	verify := func(want string) { runWith(t, h.etc, nil, exit.Done, want, "verify", h.source()) }
	h.start(nil, exit.Done, "seeded")
	verify(bootstraps + ", unless " + h.packaged + " has snapshots")

	h.saveTo(h.packaged)
	verify(stops + "; cause: no empty cluster starts beside snapshots in " + h.packaged)
	h.start(nil, exit.Done, bootstraps+", unless "+h.packaged+" has snapshots") // A restart does not list the location.

	configured := settings.LocationVariable + "=" + filepath.Join(h.root, "unmounted") + "\n"
	writeFiles(t, h.etc, map[string]string{settings.EnvFile: configured})
	verify("if all disks are lost: stop (31)")
	verify("unmounted does not exist")
	assert.Contains(t, h.start(nil, exit.Done, stops), "unmounted, if there are any")

	writeFiles(t, h.etc, map[string]string{settings.EnvFile: configured + settings.RestoreVariable + "=\n"})
	verify(bootstraps + "\n")
}

func TestFailedComparisonShowsItsCause(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	server.SetHook(func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		s3test.Fail(w, r, http.StatusServiceUnavailable, "SlowDown")
	})
	environ := []string{settings.LocationVariable + "=s3://" + s3test.Bucket + "/etcd"}
	for name, value := range server.Env() {
		environ = append(environ, name+"="+value)
	}
	resolved, err := settings.Resolve(t.Context(), settings.Input{Environ: environ})
	require.NoError(t, err)
	core, logs := observer.New(zap.WarnLevel)
	a := &app{settings: resolved, log: zap.New(core), progress: progress.NewLog(zap.NewNop())}

	require.NoError(t, a.refuseBehindSnapshot(t.Context(), "abcdef", 1))

	assert.Contains(t, fmt.Sprint(logs.All()), "SlowDown")
}

// The packaged location would hide that etcdinit.env may name another one.
func TestUnreadableEnvFileFailsTheComparison(t *testing.T) {
	t.Parallel()
	etc := t.TempDir()
	path := filepath.Join(etc, settings.EnvFile)
	require.NoError(t, os.Symlink(path, path))
	resolved, err := settings.Resolve(t.Context(), settings.Input{Dir: etc})
	require.NoError(t, err)
	core, logs := observer.New(zap.WarnLevel)
	a := &app{settings: resolved, log: zap.New(core), progress: progress.NewLog(zap.NewNop())}

	require.NoError(t, a.refuseBehindSnapshot(t.Context(), "abcdef", 1))

	assert.Contains(t, fmt.Sprint(logs.All()), "cannot compare the data with the snapshots: cannot read "+path)
}

func TestBehindSnapshotNamesThePlatformsRunbook(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{savedName: "data"})
	for page, tt := range map[string]struct {
		variable     string
		fromManifest bool
	}{
		"recovery.md":            {},
		"recovery-kubernetes.md": {variable: "KUBERNETES_SERVICE_HOST=192.0.2.1"},
		"recovery-kubeadm.md":    {fromManifest: true},
	} {
		environ := []string{settings.LocationVariable + "=" + dir, tt.variable}
		a := &app{
			Environ: environ, settings: settings.Resolved{Environ: environ, FromManifest: tt.fromManifest},
			log: zap.NewNop(), progress: progress.NewLog(zap.NewNop()),
		}

		err := a.refuseBehindSnapshot(t.Context(), "abcdef", 1)

		assert.Contains(t, strings.Join(exit.Describe(err).Hints, "\n"), "the manual's "+page)
	}
}
