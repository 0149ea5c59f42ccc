//go:build kubernetes

package kubernetes

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// saveOwn runs the manual's CronJob once, with the reader's values, and looks for the snapshot on its volume.
func saveOwn(t *testing.T, ns string, values *strings.Replacer) {
	t.Helper()
	cronJob := read(t, operationsPage).snippet(t, "Back up your own StatefulSet", 0)
	volume := must(t, `kubectl -n %[1]s apply -f - >&2 <<'END'
%[2]s---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: etcd-backup}
spec: {accessModes: [ReadWriteOnce], storageClassName: own, resources: {requests: {storage: 1Gi}}}
END
kubectl -n %[1]s create job now --from=cronjob/etcd-backup >&2
kubectl -n %[1]s wait job/now --for=condition=complete --timeout=3m >&2
kubectl -n %[1]s get pvc etcd-backup -o jsonpath='{.spec.volumeName}'`, ns, values.Replace(cronJob))
	dir, _ := work(t)
	saved, err := filepath.Glob(filepath.Join(dir, "pv", strings.TrimPrefix(volume, "pv-"), "*.db"))
	if err != nil || len(saved) == 0 {
		t.Errorf("no snapshot on the volume %s: %v", volume, err)
	}
}

// recoverOwn destroys two volumes of three, and follows the manual. apply adds patches to the manifest.
func (c *client) recoverOwn(t *testing.T, apply func(patches ...string)) {
	t.Helper()
	const section, placeholder = "Recover your own StatefulSet", "        # etcd's arguments\n"
	operations := read(t, operationsPage)
	spec := readPodSpec(t, c.ns)
	etcd := spec.Containers[0]
	copied := podPatch("initContainers",
		container("copy-program", etcd.fields("securityContext", "resources")),
		container("recovery", etcd.fields("securityContext", "resources", "image", "env", "volumeMounts")))
	restart := func(moreArguments string) string {
		arguments := indent(spec.rescueArguments(t) + moreArguments)
		apply(edit(t, operations.snippet(t, section, 0), placeholder, arguments), copied)
		return must(t, "%s", strings.ReplaceAll(operations.blocks["The quorum is lost"][0], "-n etcd ", "-n "+c.ns+" "))
	}

	before := c.voters(t, 3, "", memberList{})
	// The client pauses while the volumes go, so that the surviving one has every acknowledged write.
	loseVolume(t, c.ns, "etcd-0", "etcd-2")
	followManual := func() {
		values := confirmation(t, restart(""))
		restart(values.Replace(operations.snippet(t, section, 1)))
		allReady(t, c.ns, 3, 4*time.Minute)
		awaitMinReady(t, c.ns)
	}
	if c.Password == "" {
		c.during(t, c.ns+": the recovery", func() {
			followManual()
			c.awaitRollout(t, 3)
		})
	} else {
		// etcd's default token contains a log index, for which the new cluster would wait. So the client restarts.
		endpoints := c.Endpoints()
		_ = c.Close()
		followManual()
		c.Client = connect(t, c.ns, c.Password, endpoints...).Client
		c.verify(t)
	}
	if after := c.voters(t, 3, "", memberList{}); after.Header.ClusterID == before.Header.ClusterID {
		t.Errorf("the cluster ID is still %x", after.Header.ClusterID)
	}
}

// podSpec is the pod template of the StatefulSet etcd, from which the manual's reader copies settings.
type podSpec struct{ InitContainers, Containers []containerSpec }

type containerSpec map[string]json.RawMessage

func readPodSpec(t *testing.T, ns string) podSpec {
	t.Helper()
	var spec podSpec
	text := must(t, "kubectl -n %s get statefulset etcd -o jsonpath='{.spec.template.spec}'", ns)
	if err := json.Unmarshal([]byte(text), &spec); err != nil {
		t.Fatal(err)
	}
	return spec
}

// fields returns those of the named fields that the container has, as YAML.
func (c containerSpec) fields(names ...string) string {
	var text strings.Builder
	for _, name := range names {
		if value, ok := c[name]; ok {
			fmt.Fprintf(&text, "%s: %s\n", name, value)
		}
	}
	return text.String()
}

// words returns the container's command and arguments.
func (c containerSpec) words(t *testing.T) []string {
	t.Helper()
	var all []string
	for _, name := range []string{"command", "args"} {
		if c[name] == nil {
			continue
		}
		var words []string
		if err := json.Unmarshal(c[name], &words); err != nil {
			t.Fatal(err)
		}
		all = append(all, words...)
	}
	return all
}

// rescueArguments returns those of etcd's arguments that the manual lists for rescue, as a YAML list.
func (s podSpec) rescueArguments(t *testing.T) string {
	t.Helper()
	words := s.InitContainers[0].words(t)
	if !slices.Contains(words, "init") {
		words = s.Containers[0].words(t)
	}
	known := regexp.MustCompile(`^--(name|\w+-dir|[\w-]+-(peer|client)-urls|initial-cluster|discovery-srv|[\w-]+-file|[\w-]+-cert-auth)`)
	var list strings.Builder
	keep := false
	for _, word := range words {
		if strings.HasPrefix(word, "--") { // Any other word is the value of the flag before it.
			keep = known.MatchString(word)
		}
		if keep {
			fmt.Fprintf(&list, "- %q\n", word)
		}
	}
	return list.String()
}
