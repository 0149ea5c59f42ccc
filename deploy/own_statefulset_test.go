package deploy

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// manifestObject returns the object of this kind from a file in the directory kubernetes.
func manifestObject(t *testing.T, file, kind string) object {
	t.Helper()
	for _, o := range objects(t, readFile(t, "kubernetes/"+file)) {
		if o["kind"] == kind {
			return o
		}
	}
	require.FailNow(t, file+" has no "+kind)
	return nil
}

func ownCronJob(t *testing.T) object {
	t.Helper()
	return manifestObject(t, "backup-cronjob.yaml", "CronJob")
}

// Applying the CronJob's file must be enough. The reference is optional, because the first boot precedes that file.
func TestOwnBackupsPreventAnEmptyStart(t *testing.T) {
	t.Parallel()
	const variable = "env/ETCDINIT_RESTORE_SNAPSHOT/"
	settings := manifestObject(t, "backup-cronjob.yaml", "ConfigMap")
	guide := parse(t, pagetest.Read(t, "../docs/add-to-statefulset.md").Block("init-container")).(object)
	running := parse(t, pagetest.Read(t, "../docs/add-to-running-statefulset.md").Block("prefix")).(object)

	assert.Equal(t, "manual://", at(settings, "data/restore-snapshot"))
	assert.Equal(t, object{"name": at(settings, "metadata/name"), "key": "restore-snapshot", "optional": true},
		at(podSpec(guide), "initContainers/etcdinit/"+variable+"valueFrom/configMapKeyRef"))
	assert.Equal(t, "manual://", at(podSpec(running), "containers/etcd/"+variable+"value"))
}

func TestOwnStatefulSetPausesARollout(t *testing.T) {
	t.Parallel()
	guide := parse(t, pagetest.Read(t, "../docs/add-to-statefulset.md").Block("init-container")).(object)
	for _, set := range []object{guide, manifestObject(t, "example.yaml", "StatefulSet")} {
		expectPause(t, set, "10", "null")
	}
}

// The API server rejects a hook with two handlers.
func TestOwnStatefulSetLosesItsOwnHook(t *testing.T) {
	t.Parallel()
	const manifest = `{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: etcd, namespace: own}, spec: {template: {spec: {
  containers: [{name: etcd, lifecycle: {preStop: {exec: {command: [remove-member]}}}}]}}}}`
	all := patched(t, manifest, pagetest.Read(t, "../docs/add-to-statefulset.md").Block("init-container"))
	expect(t, podSpec(all["StatefulSet own/etcd"]), map[string]string{"containers/etcd/lifecycle/preStop": "{sleep: {seconds: 10}}"})
}

// The kubectl plugin requires a partition of 0, and rollout status rejects OnDelete. A running StatefulSet keeps its
// own strategy until it has the startup probe, because a new strategy can start a rollout.
func TestStatefulSetPagesSetTheUpdateStrategy(t *testing.T) {
	t.Parallel()
	const (
		manifest = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: etcd, namespace: own}, spec: {updateStrategy: %s}}"
		want     = "{type: RollingUpdate, rollingUpdate: {partition: 0}}"
	)
	boot := pagetest.Read(t, "../docs/add-to-statefulset.md").Block("init-container")
	running := pagetest.Read(t, "../docs/add-to-running-statefulset.md")
	prepare := running.Block("prepare-statefulset")
	for name, own := range map[string]string{
		"no partition": "{type: RollingUpdate}",
		"a partition":  "{type: RollingUpdate, rollingUpdate: {partition: 2}}",
		"OnDelete":     "{type: OnDelete}",
	} {
		t.Run(name, func(t *testing.T) {
			after := func(blocks ...string) object {
				return patched(t, fmt.Sprintf(manifest, own), blocks...)["StatefulSet own/etcd"]
			}
			expect(t, after(boot), map[string]string{"spec/updateStrategy": want})
			expect(t, after(prepare), map[string]string{"spec/updateStrategy": own})
			expect(t, after(prepare, running.Block("prefix")), map[string]string{"spec/updateStrategy": want})
		})
	}
}

// The CronJob's image is not published, its endpoints are examples, and its user is a placeholder.
func TestOwnCronJobStepsNameEachValueToReplace(t *testing.T) {
	t.Parallel()
	_, section, found := strings.Cut(readFile(t, "../docs/operations-kubernetes.md"), "### Back up your own StatefulSet\n")
	require.True(t, found)
	section, _, _ = strings.Cut(section, "\n#")
	cronJob := readFile(t, "kubernetes/backup-cronjob.yaml")
	for _, name := range []string{"image", "--endpoints", "ETCD-UID", "runAsNonRoot"} {
		assert.Contains(t, cronJob, name)
		assert.Contains(t, section, "`"+name+"`")
	}
}

// The kubectl plugin takes the private key for a restore from the CronJob.
func TestOwnCronJobCanReadItsEncryptedSnapshots(t *testing.T) {
	t.Parallel()
	page := pagetest.Read(t, "../docs/operations-kubernetes.md")
	pod := podSpec(ownCronJob(t))
	identity, ok := at(parse(t, page.Block("recipient")), "env/ETCDINIT_AGE_IDENTITY_FILE/value").(string)
	require.True(t, ok, "the page sets no private key")

	assert.Equal(t, path.Dir(identity), at(pod, "containers/save/volumeMounts/key/mountPath"))
	secret := at(pod, "volumes/key/secret/secretName")
	assert.Contains(t, page.Block("backup-key"), fmt.Sprint(secret, " --from-file=", path.Base(identity), "="))
}
