package podspec

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"
)

func testPodSpec(t *testing.T) core.PodSpec {
	t.Helper()
	return readManifest[apps.StatefulSet](t, "statefulset.yaml").Spec.Template.Spec
}

func variables(c *core.Container) (pairs []string) {
	for _, variable := range c.Env {
		pairs = append(pairs, variable.Name+"="+variable.Value)
	}
	return pairs
}

func TestDerive(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ command, args, wantCommand, wantArgs, wantVariables string }{
		{
			args:          "--log-level debug init --size 3 --enable-auth --name $(POD) -dns-server=a --dns-server b --without=x --size=5",
			wantArgs:      "inspect --name $(POD)",
			wantVariables: "ETCDINIT_ENABLE_AUTH=true ETCDINIT_DNS_SERVER=a,b ETCDINIT_SIZE=5",
		},
		{
			command: "/opt/etcdinit exec --timeout=0 --discovery-srv=etcd -- /bin/etcd", args: "--discovery=https://v2 --data-dir /data",
			wantCommand: "/opt/etcdinit", wantArgs: "inspect --discovery-srv=etcd --data-dir /data",
			wantVariables: "ETCDINIT_TIMEOUT=0 ETCDINIT_ETCD_VERSION=/bin/etcd",
		},
		{args: "init --size=$(ETCDINIT_SIZE)", wantArgs: "inspect"},
	} {
		own := core.Container{Name: "own", Image: "etcdinit", Command: strings.Fields(test.command), Args: strings.Fields(test.args)}
		spec := core.PodSpec{InitContainers: []core.Container{own}, Containers: []core.Container{{Name: "etcd"}}}
		if test.command != "" {
			spec = core.PodSpec{Containers: spec.InitContainers}
		}
		s := FindStarter(&spec)
		require.NotNil(t, s)
		derived := s.Derive("derived", "inspect")
		assert.Equal(t, test.wantCommand, strings.Join(derived.Command, " "))
		assert.Equal(t, test.wantArgs, strings.Join(derived.Args, " "))
		assert.Equal(t, strings.Fields(test.wantVariables+" ETCDINIT_LOG_FORMAT=json ETCDINIT_LOG_LEVEL=info"), variables(&derived))
	}
}

func TestRestoreAdditions(t *testing.T) {
	t.Parallel()
	set := readManifest[apps.StatefulSet](t, "statefulset.yaml")
	spec := &set.Spec.Template.Spec
	spec.Volumes = []core.Volume{{
		Name:                  "own",
		PersistentVolumeClaim: &core.PersistentVolumeClaimVolumeSource{ClaimName: "backup", ReadOnly: true},
	}}
	s := FindStarter(spec)
	b, err := AsBackupJob(AsJob(readManifest[batch.CronJob](t, "cronjob.yaml"), []string{"snapshot"}))
	require.NoError(t, err)
	want := Task{Container: RestoreContainer, Snapshot: "/backup/$(A).db", OldCluster: "a1", RequestedAt: "now", SkipHashCheck: true}
	added := s.RestoreAdditions(want, b, spec.Volumes)
	container := &added.Containers[0]

	assert.Equal(t, want, TaskOf(&core.PodSpec{InitContainers: added.Containers}))
	assert.Equal(t, spec.InitContainers[0].SecurityContext, container.SecurityContext, "the job is privileged")
	assert.Subset(t, variables(container), []string{
		"ETCDINIT_RESTORE_IN_PLACE_SNAPSHOT=/backup/$$(A).db", "ETCDINIT_RESTORE_ALLOW_EMPTY=false", "AWS_SECRET_ACCESS_KEY=hunter2",
		"ETCDINIT_AGE_IDENTITY_FILE=/key/key.txt",
	})
	toEmptyVolumes := s.RestoreAdditions(Task{Container: RestoreContainer, Snapshot: "/a.db"}, b, spec.Volumes).Containers
	assert.Subset(t, variables(&toEmptyVolumes[0]), []string{
		"ETCDINIT_RESTORE_IN_PLACE_SNAPSHOT=", "ETCDINIT_RESTORE_SHA256=", "ETCDINIT_TIMEOUT=0",
	}, "the member's own values must not apply")
	assert.Nil(t, FindVariable(container, "ETCDINIT_ENDPOINTS"))
	assert.Nil(t, FindVariable(container, "TMPDIR"))
	assert.Equal(t, []core.VolumeMount{
		{Name: "data", MountPath: "/data"},
		{Name: "own", MountPath: "/backup", ReadOnly: true},
		{Name: "etcdinit-task-backup-1", MountPath: "/key", ReadOnly: true},
	}, container.VolumeMounts)
	assert.Len(t, added.Volumes, 1)
}

func TestRecoverAdditions(t *testing.T) {
	t.Parallel()
	spec := testPodSpec(t)
	own := &spec.InitContainers[0]
	own.Args = append(own.Args, "--discovery=exec:cmdb")
	added := FindStarter(&spec).RecoverAdditions(Task{Container: RecoverContainer}).Containers
	require.Len(t, added, 2)
	assert.Equal(t, own.Image, added[0].Image)
	assert.Equal(t, own.SecurityContext, added[0].SecurityContext)
	assert.Equal(t, spec.Containers[0].Image, added[1].Image)
	assert.Equal(t, spec.Containers[0].SecurityContext, added[1].SecurityContext)
	assert.Contains(t, added[1].Args, "--etcd=/bin/etcd")
	assert.Empty(t, Setting(&added[1], "discovery"), "the discovery plugin is in etcdinit's image")

	own.VolumeMounts = append(own.VolumeMounts, core.VolumeMount{Name: "plugins", MountPath: "/opt/etcdinit/plugins"})
	added = FindStarter(&spec).RecoverAdditions(Task{Container: RecoverContainer}).Containers
	assert.Equal(t, "exec:cmdb", Setting(&added[1], "discovery"))
}

func TestRecoveryHasNoSnapshotLocation(t *testing.T) {
	t.Parallel()
	spec := testPodSpec(t)
	own := &spec.InitContainers[0]
	own.Env = append(own.Env, core.EnvVar{Name: "SNAPSHOT_LOCATION", Value: "s3://bucket/etcd/"})
	for _, task := range []Task{{Container: RecoverContainer}, {Container: RecoverContainer, OldCluster: "c1", AtLeast: "2/7"}} {
		rescue := &FindStarter(&spec).RecoverAdditions(task).Containers[1]
		require.Equal(t, RecoverContainer, rescue.Name)
		assert.Contains(t, variables(rescue), "SNAPSHOT_LOCATION=")
		assert.NotContains(t, variables(rescue), "SNAPSHOT_LOCATION=s3://bucket/etcd/")
	}
	assert.Contains(t, variables(own), "SNAPSHOT_LOCATION=s3://bucket/etcd/", "the member keeps its own")
}

func FuzzFindStarter(f *testing.F) {
	f.Add("etcdinit --log-level=info exec --size 3 -- etcd --name a")
	f.Add("init --enable-auth --size")
	f.Fuzz(func(t *testing.T, line string) {
		containers := []core.Container{{Name: "etcdinit", Args: strings.Split(line, " ")}}
		if s := FindStarter(&core.PodSpec{InitContainers: containers, Containers: containers}); s != nil {
			left, _ := extractFlags(s.Container.Args, kindOfOwnFlag)
			assert.Empty(t, left)
		}
	})
}

func readManifest[T any](t *testing.T, file string) *T {
	t.Helper()
	content, err := os.ReadFile("../../testdata/" + file)
	require.NoError(t, err)
	object := new(T)
	require.NoError(t, yaml.Unmarshal(content, object))
	return object
}

func TestMetricsPort(t *testing.T) {
	t.Parallel()
	probe := func(scheme core.URIScheme, port string) *core.Probe {
		return &core.Probe{HTTPGet: &core.HTTPGetAction{Scheme: scheme, Port: intstr.Parse(port)}}
	}
	ports := []core.ContainerPort{{ContainerPort: 2380}, {Name: "client", ContainerPort: 2379}, {Name: "metrics", ContainerPort: 2381}}
	for name, test := range map[string]struct {
		etcd core.Container
		want string
	}{
		"neither":            {etcd: core.Container{Ports: ports[:2], ReadinessProbe: &core.Probe{}}, want: "http 0"},
		"a named port":       {etcd: core.Container{Ports: ports}, want: "http 2381"},
		"a probe's number":   {etcd: core.Container{Ports: ports[:2], LivenessProbe: probe("", "8080")}, want: "http 8080"},
		"a probe's name":     {etcd: core.Container{Ports: ports[:2], ReadinessProbe: probe("HTTPS", "client")}, want: "https 2379"},
		"both, with TLS":     {etcd: core.Container{Ports: ports, ReadinessProbe: probe("HTTPS", "metrics")}, want: "https 2381"},
		"a redirected probe": {etcd: core.Container{Ports: ports, ReadinessProbe: probe("HTTPS", "15020")}, want: "http 2381"},
	} {
		scheme, port := (&Starter{Etcd: test.etcd}).MetricsPort()
		assert.Equal(t, test.want, fmt.Sprint(scheme, " ", port), name)
	}
}
