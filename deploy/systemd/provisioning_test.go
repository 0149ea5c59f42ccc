package systemd_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// butane is the part of a Butane config that these tests read.
type butane struct {
	Storage struct {
		Files []struct {
			Path     string
			Contents struct{ Inline string }
		}
	}
	Systemd struct {
		Units []struct {
			Name    string
			Source  string `yaml:"contents_local"`
			Dropins []struct{ Contents string }
		}
	}
}

func readExample[T any](t *testing.T, name string) (example T) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("provisioning", name))
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(data, &example))
	return example
}

// Ignition cannot write to /usr/bin, so each service needs a drop-in that repeats its command with another path.
func TestButaneRunsTheUnitsCommands(t *testing.T) {
	example := readExample[butane](t, "butane.yaml")
	var installed []string
	for _, file := range example.Storage.Files {
		installed = append(installed, file.Path)
	}
	for _, unit := range example.Systemd.Units {
		installed = append(installed, unit.Name)
		original := lines(t, unit.Source)
		withDropins := slices.Clone(original)
		for _, dropin := range unit.Dropins {
			withDropins = append(withDropins, strings.Split(dropin.Contents, "\n")...)
		}
		command := func(unit []string) string { return strings.Join(values(unit, "ExecStart"), " ") }
		assert.Equal(t, strings.ReplaceAll(command(original), "/usr/bin/", "/usr/local/bin/"), command(withDropins), unit.Name)
	}
	assert.Subset(t, installed, []string{
		"/usr/local/bin/etcdinit", "/usr/local/bin/etcd", "/usr/local/bin/etcdctl", "etcd.service",
		"etcdinit-snapshot.service", "etcdinit-snapshot.timer", "etcdinit-defrag.service", "etcdinit-defrag.timer",
	})
}

// A machine needs root's password to join a cluster with authentication.
func TestExamplesInstallAFetchedPassword(t *testing.T) {
	var butaneScript string
	for _, file := range readExample[butane](t, "butane.yaml").Storage.Files {
		butaneScript += file.Contents.Inline
	}
	userData := strings.Join(readExample[struct{ Runcmd []string }](t, "cloud-init.yaml").Runcmd, "\n")
	userData, _, _ = strings.Cut(userData, "\ntest -e /etc/etcd/etcd.yaml")

	for name, script := range map[string]string{"Butane": butaneScript, "cloud-init": userData} {
		// run runs the lines behind the fetch, and returns the machine's /etc/etcd.
		run := func(t *testing.T, fetch string) string {
			t.Helper()
			etc := t.TempDir()
			afterFetch := regexp.MustCompile(`(?s)fetch-secrets [^\n]*(.*)`).FindStringSubmatch(script)
			require.NotNil(t, afterFetch)
			const fetchKeys = "echo END CERTIFICATE | tee ca.crt tls.crt tls.key jwt.key\n"
			commands := strings.NewReplacer("/etc/etcd", etc, "-g etcd", "", "chgrp etcd", "chgrp $(id -g)").Replace(fetch + afterFetch[1])
			cmd := exec.CommandContext(t.Context(), "sh", "-ec", fetchKeys+commands)
			cmd.Dir = t.TempDir()
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", out)
			return etc
		}
		t.Run(name+" with a password", func(t *testing.T) {
			etc := run(t, "printf secret >root-password")
			file := filepath.Join(etc, "root-password")
			assert.Equal(t, []string{"secret"}, lines(t, file))
			assert.Equal(t, []string{file}, values(lines(t, filepath.Join(etc, "etcdinit.env")), "ETCDINIT_PASSWORD_FILE"))
		})
		t.Run(name+" without a password", func(t *testing.T) {
			etc := run(t, "touch /etc/etcd/etcdinit.env")
			assert.FileExists(t, filepath.Join(etc, "tls", "tls.key"))
			assert.Empty(t, values(lines(t, filepath.Join(etc, "etcdinit.env")), "ETCDINIT_PASSWORD_FILE"))
		})
	}
}

// The reader adds S3 credentials to etcdinit.env, and may provide that file with the default mode.
func TestExamplesKeepTheSettingsPrivate(t *testing.T) {
	var tmpfiles, userData string
	for _, file := range readExample[butane](t, "butane.yaml").Storage.Files {
		if filepath.Dir(file.Path) == "/etc/tmpfiles.d" {
			tmpfiles += file.Contents.Inline
		}
	}
	for _, command := range readExample[struct{ Runcmd []string }](t, "cloud-init.yaml").Runcmd {
		if strings.Contains(command, "etcdinit.env") {
			userData += command + "\n"
		}
	}
	scripts := map[string]string{"systemd-tmpfiles": "systemd-tmpfiles --create - <<END\n" + tmpfiles + "END", "sh": userData}
	for program, script := range scripts {
		for name, before := range map[string]string{"missing": "", "provided": "echo KEY=secret >etcdinit.env\n"} {
			t.Run(program+"/"+name, func(t *testing.T) {
				if _, err := exec.LookPath(program); err != nil {
					t.Skip(err)
				}
				etc := t.TempDir()
				local := strings.NewReplacer("/etc/etcd", etc, "root etcd", "$(id -u) $(id -g)", "chgrp etcd", "chgrp $(id -g)")
				cmd := exec.CommandContext(t.Context(), "sh", "-ec", "umask 022\n"+before+local.Replace(script))
				cmd.Dir = etc
				out, err := cmd.CombinedOutput()
				require.NoError(t, err, "%s", out)
				file := filepath.Join(etc, "etcdinit.env")
				info, err := os.Stat(file)
				require.NoError(t, err)
				assert.Equal(t, os.FileMode(0o640), info.Mode())
				assert.Equal(t, before != "", slices.Contains(lines(t, file), "KEY=secret"))
			})
		}
	}
}
