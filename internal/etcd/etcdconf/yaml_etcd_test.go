package etcdconf

import (
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/etcdinit/etcdinit/internal/testkit/lengthy"
)

// settingsForEtcd returns what etcd's parser reads from a file, without the keys that a handoff sets or removes.
func settingsForEtcd(text string) (settings map[string]any, name any, err error) {
	settings = map[string]any{}
	if err := yaml.Unmarshal([]byte(text), &settings); err != nil {
		return nil, nil, err
	}
	name = settings["name"]
	for _, key := range []string{"name", "initial-advertise-peer-urls", "advertise-client-urls", "initial-cluster-state"} {
		delete(settings, key)
	}
	if settings["peer-transport-security"] == nil {
		delete(settings, "peer-transport-security")
	}
	return settings, name, nil
}

// requireRestart checks that a member restarts with the file: etcd gets the member's name, and all other settings unchanged.
func requireRestart(t *testing.T, path, text string) {
	t.Helper()
	before, _, err := settingsForEtcd(text)
	require.NoError(t, err, "%q", text)
	write(t, path, text)
	c, err := Read(path, nil, nil)
	require.NoError(t, err, "%q", text)
	h := exampleHandoff("http")
	h.Restart = true
	out, err := c.ResolvedFile(h)
	require.NoError(t, err, "%q", text)
	after, name, err := settingsForEtcd(string(out))
	require.NoError(t, err, "%q became %q", text, out)
	require.Equal(t, h.Name, name, "%q became %q", text, out)
	require.Equal(t, before, after, "%q became %q", text, out)
}

func TestUnusualYAMLThatEtcdReads(t *testing.T) {
	for name, text := range map[string]string{
		"a comment behind a quote":           `auto-compaction-retention: "1h"# was 8h`,
		"a comment behind a bracket":         "log-outputs: [stderr]# for journald",
		"a comment behind a comma":           "log-outputs: [stderr,# for journald\n  /var/log/etcd]",
		"a comment behind a block header":    "initial-cluster-token: >-# folded\n  a",
		"an escaped apostrophe":              `initial-cluster-token: "ops\'s cluster"`,
		"one brace too many":                 `{"data-dir": "/d"}}`,
		"a line appended to JSON":            "{\"data-dir\": \"/d\"}\nsnapshot-count: 5",
		"an indented line in a folded block": "cors: >-\n  a,\n    b",
		"notes in a second document":         "data-dir: /d\n---\n'til Monday\ntodo: ask ops",
		"a tab behind the end marker":        "\ufeff# etcd\n---\ndata-dir: /d\n...\n\t# end",
	} {
		t.Run(name, func(t *testing.T) { requireRestart(t, filepath.Join(t.TempDir(), "etcd.yaml"), text+"\n") })
	}
}

// withTypos returns the text with one to three random insertions, deletions or replacements. It inserts no "}"
// and no lone "!", on which the parsers are known to differ. docs/design/dependencies.md describes both.
func withTypos(r *rand.Rand, text string) string {
	typos := []string{
		"", " ", "\t", "\n", "\r\n", "#", "# note", "\n# note\n", "\n\t\n", ":", ",", "-", "?", "[", "]", "{", `"`, "'", `\'`, `\`,
		"&", "*", "!!str ", "|", ">", "%", "@", "\n---\n", "\n...\n", "\u00a0", "é",
	}
	for range 1 + r.IntN(3) {
		at := r.IntN(len(text))
		text = text[:at] + typos[r.IntN(len(typos))] + text[at+r.IntN(2):]
	}
	return text
}

func TestGeneratedFilesThatEtcdReads(t *testing.T) {
	originals := []string{
		"# etcd\ndata-dir: \"/d\" # a volume\n\n# more\ninitial-cluster-token: 'a b'\nsnapshot-count: 5\n",
		"---\nclient-transport-security:\n  cert-file: /c\n  # mutual\n  client-cert-auth: true\nlog-outputs: [stderr,\n  \"/l\"]\n...\n",
		"cipher-suites:\n- a\n- \"b\"\ninitial-cluster-token: >-\n  a\n  b\ncors: |\n  c\n",
		"client-transport-security: &tls {cert-file: /c}\npeer-transport-security:\n  <<: *tls\n  key-file: /k\n",
		"{\n\t\"data-dir\": \"/d\",\n\t\"log-outputs\": [\"stderr\"],\n\t\"client-transport-security\": {\"auto-tls\": true}\n}\n",
	}
	r := rand.New(rand.NewPCG(1, 2))
	path := filepath.Join(t.TempDir(), "etcd.yaml")
	cases, read := lengthy.Cases(t, 500, 20000), 0
	for range cases {
		text := withTypos(r, originals[r.IntN(len(originals))])
		if _, _, err := settingsForEtcd(text); err == nil {
			read++
			requireRestart(t, path, text)
		}
	}
	require.Greater(t, read, cases/10, "etcd refuses nearly all generated files")
}
