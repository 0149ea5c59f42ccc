package recovery

import (
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/base/phrase"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/seed"
)

func TestStaticSource(t *testing.T) {
	t.Parallel()
	source, err := url.Parse(staticSource([]seed.Member{
		{Name: "a+b&c#d", PeerURLs: []string{"https://[2001:db8::1]:2380", "https://192.0.2.1:2380"}},
		{PeerURLs: []string{"https://192.0.2.2:2380"}},
		{Name: "e", PeerURLs: []string{"https://192.0.2.3:2380"}},
	}))
	must(t, err)
	want := []string{"a+b&c#d=https://[2001:db8::1]:2380,https://192.0.2.1:2380", "e=https://192.0.2.3:2380"}
	if got := source.Query()["peer"]; !slices.Equal(got, want) {
		t.Errorf("%s lists %q", source, got)
	}
}

// inNamespace makes a node the pod m1 of the namespace "new", which has only this initial-cluster.
func inNamespace(t *testing.T, node agent.Node, listed []seed.Member) agent.Node {
	t.Helper()
	node.Etcd.InitialCluster = phrase.List(listed, ",", func(m seed.Member) string { return m.Name + "=" + m.PeerURLs[0] })
	node.Discovery.Source = ""
	node.Discovery.List = peerset.List{}.With(listed)
	node.Discovery.Size = len(listed)
	node.Discovery.Hostname = func() (string, error) { return "m1", nil }
	node.Discovery.HostsFile = filepath.Join(t.TempDir(), "hosts")
	must(t, os.WriteFile(node.Discovery.HostsFile, []byte("192.0.2.1 m1.etcd.new.svc.k8s.test m1\n"), 0o644))
	return node
}

func TestListAfterRestoreIntoAnotherNamespace(t *testing.T) {
	t.Parallel()
	pods := func(namespaces string) (members []seed.Member) {
		for i, namespace := range strings.Fields(namespaces) {
			name := "m" + strconv.Itoa(i+1)
			members = append(members, seed.Member{Name: name, PeerURLs: []string{"http://" + name + ".etcd." + namespace + ".svc:2380"}})
		}
		return members
	}
	for name, tt := range map[string]struct{ stored, listed, suggested string }{
		"the new list":         {"old old old", "new new new", ""},
		"a cluster of one":     {"old", "new", ""},
		"a shorter list":       {"old old old", "new", "new"},
		"a half-rendered list": {"old old old", "new new old", "old old old"},
		"a member is here":     {"old old new", "new new new", "old old new"},
		"a list from before":   {"new new new", "old old old", "new new new"},
		"a grown cluster":      {"new new new", "new", "new new new"},
	} {
		var b recovery
		b.Node = inNamespace(t, newNodes(t, 1)[0].config(t, labTime), pods(tt.listed))
		err := b.checkList(pods(tt.stored))
		if (err == nil) != (tt.suggested == "") || (err != nil && !strings.Contains(err.Error(), staticSource(pods(tt.suggested)))) {
			t.Errorf("%s: got %v, want a refusal only with %q", name, err, tt.suggested)
		}
	}
}

func TestRunningOriginalPreventsRecoveryOfCopy(t *testing.T) {
	t.Parallel()
	// The original has its address as a second URL, because its name does not resolve.
	original := newNodes(t, 1)[0]
	original.members[0].PeerURLs = append(original.members[0].PeerURLs, "http://0.etcd.old.svc.k8s.test:2380")
	original.giveData(t)
	cluster := original.state(t).ClusterID
	stop := original.serveEtcd(t, cluster)

	restored := newNodes(t, 1)[0]
	restored.data = original.data
	r := Options{Node: inNamespace(t, restored.config(t, labTime), restored.members), Of: cluster, OnSurvey: func(Survey) {}}
	if _, err := Run(t.Context(), r); exit.ReasonOf(err) != exit.ReasonEtcdRuns {
		t.Fatalf("beside the original: %v", err)
	}
	stop()
	_, err := Run(t.Context(), r)
	must(t, err)
	if s := restored.state(t); s.ClusterID == cluster || !slices.Equal(s.Self.PeerURLs, restored.members[0].PeerURLs) {
		t.Errorf("the copy is %v of cluster %s, and the original's is %s", s.Self, s.ClusterID, cluster)
	}
}
