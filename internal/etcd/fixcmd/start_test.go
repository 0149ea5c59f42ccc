package fixcmd

import "testing"

func TestWithList(t *testing.T) {
	t.Parallel()
	const old, list = "a=http://a:1", "a=http://a:1,b=http://[::1]:1"
	for command, want := range map[string]string{
		"etcdinit exec -- etcd --initial-cluster=" + old + " &":   "etcdinit exec -- etcd '--initial-cluster=" + list + "' &",
		"etcdinit exec -- etcd -initial-cluster " + old + " &":    "etcdinit exec -- etcd -initial-cluster '" + list + "' &",
		"etcdinit init --initial-cluster " + old:                  "etcdinit init --initial-cluster '" + list + "'",
		"env ETCD_INITIAL_CLUSTER=" + old + " etcdinit init":      "env ETCD_INITIAL_CLUSTER='" + list + "' etcdinit init",
		"etcdinit exec -- etcd --config-file /etc/etcd/etcd.yaml": "",
		"systemctl restart etcd":                                  "",
	} {
		got, ok := Start{Run: []string{command}}.WithList(old, list)
		if ok != (want != "") || (ok && got.Run[0] != want) {
			t.Errorf("%s: got %q, want %q", command, got.Run, want)
		}
	}
}
