package deploy

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// The complete manifest is the result of applying the guide's blocks, and its section on TLS, to a plain StatefulSet.
func TestExampleManifestMatchesTheGuide(t *testing.T) {
	t.Parallel()
	example, err := os.ReadFile("kubernetes/example.yaml")
	require.NoError(t, err)
	template, err := os.ReadFile("testdata/plain-statefulset.yaml")
	require.NoError(t, err)
	etcdImage := regexp.MustCompile(`gcr\.io/etcd-development/etcd:v(\S+)`).FindStringSubmatch(string(example))
	plain := strings.ReplaceAll(string(template), "ETCD-IMAGE", etcdImage[0])
	arguments := strings.Join(regexp.MustCompile(`(?m)^ *- --.*\n`).FindAllString(plain, -1), "")
	const initMounts = "        - {name: data, mountPath: /data}\n        - {name: handoff, mountPath: /run/etcdinit}\n"
	values := strings.NewReplacer(
		"ETCD-UID", "65532",
		"        # etcd's arguments\n", arguments,
		"- --discovery-srv", "- --etcd-version="+etcdImage[1]+"\n        - --discovery-srv",
		"etcd-server", "etcd-server-ssl",
		"port: 2379", "port: 2381",
		initMounts, initMounts+"        - {name: tls, mountPath: /etc/etcd-tls, readOnly: true}\n",
	)
	page := pagetest.Read(t, "../docs/add-to-statefulset.md")

	want := patched(t, plain, values.Replace(page.Block("service")), values.Replace(page.Block("init-container")))
	got := kustomizeFiles(t, map[string]string{
		"kustomization.yaml": "namespace: own\nresources: [example.yaml]\n",
		"example.yaml":       string(example),
	})

	require.Len(t, want, 2)
	assert.Equal(t, want, got)
}

func TestExampleManifestRequiresCertificates(t *testing.T) {
	t.Parallel()
	pod := podSpec(manifestObject(t, "example.yaml", "StatefulSet"))
	assert.Subset(t, at(pod, "initContainers/etcdinit/args"), []string{
		"--listen-client-urls=https://0.0.0.0:2379", "--client-cert-auth",
		"--listen-peer-urls=https://0.0.0.0:2380", "--peer-client-cert-auth", "--peer-cert-allowed-cn=etcd",
	})
}

// A delay or the default period of ten seconds would keep a serving member out of the Service.
func TestExampleManifestProbesReadinessAtOnce(t *testing.T) {
	t.Parallel()
	expect(t, podSpec(manifestObject(t, "example.yaml", "StatefulSet")), map[string]string{
		"containers/etcd/readinessProbe/initialDelaySeconds": "null",
		"containers/etcd/readinessProbe/periodSeconds":       "2",
	})
}

// The CronJob reaches the example's members by names that their certificate has, and mounts their Secret.
func TestOwnCronJobFitsTheExample(t *testing.T) {
	t.Parallel()
	job := podSpec(ownCronJob(t))
	members := podSpec(manifestObject(t, "example.yaml", "StatefulSet"))
	assert.Equal(t, at(members, "volumes/tls"), at(job, "volumes/tls"))
	assert.Equal(t, at(members, "containers/etcd/volumeMounts/tls"), at(job, "containers/save/volumeMounts/tls"))
	assert.Contains(t, readFile(t, "kubernetes/example.yaml"), "etcdinit cert members etcd-{0..4}.etcd.NAMESPACE.svc.cluster.local ")
	assert.Regexp(t, ` --endpoints=(https://etcd-[0-4]\.etcd\.NAMESPACE\.svc\.cluster\.local:2379,?){3} `, at(job, "containers/save/args"))
}

// Stock etcd also works with peer certificates for POD.SERVICE, but the guide makes each member advertise its FQDN.
func TestGuideRequiresFQDNInPeerCertificates(t *testing.T) {
	t.Parallel()
	assert.Regexp(t, `peer certificate must include the pod's FQDN`, pagetest.ReadSection(t, "../docs/add-to-statefulset.md#with-tls").Text)
}
