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
	pod := podSpec(parse(t, readFile(t, "kubernetes/backup-cronjob.yaml")).(object))
	identity, ok := at(parse(t, page.Block("recipient")), "env/ETCDINIT_AGE_IDENTITY_FILE/value").(string)
	require.True(t, ok, "the page sets no private key")

	assert.Equal(t, path.Dir(identity), at(pod, "containers/save/volumeMounts/key/mountPath"))
	secret := at(pod, "volumes/key/secret/secretName")
	assert.Contains(t, page.Block("backup-key"), fmt.Sprint(secret, " --from-file=", path.Base(identity), "="))
}
