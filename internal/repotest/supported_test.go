package repotest

import (
	"regexp"
	"strings"
	"testing"
)

func TestSupportedVersionsNameThePinnedTools(t *testing.T) {
	enterRoot(t)
	page := read(t, "docs/versions.md")
	for file, before := range map[string]string{
		"etcd-3.5.6/go.mod": "etcd/server/v3 v",
		"etcd-3.5/go.mod":   "etcd/server/v3 v",
		"etcd-3.6/go.mod":   "etcd/server/v3 v",
		"etcd-3.7/go.mod":   "etcd/server/v3 v",
		"kubernetes/go.mod": "k8s.io/kubernetes v",
		"kubeadm/build":     "\nversion=",
		"helm/go.mod":       "helm/v3 v",
		"helm-4/build":      "\nversion=",
	} {
		pin := read(t, "tools/pinned/"+file)
		version := regexp.MustCompile(regexp.QuoteMeta(before) + `([0-9.]+)`).FindStringSubmatch(pin)
		if len(version) < 2 || !strings.Contains(page, version[1]) {
			t.Errorf("docs/versions.md lacks the version of tools/pinned/%s: %q", file, version)
		}
	}
}
