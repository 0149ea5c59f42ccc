package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// mountClaim gives each member another PVC on the node of its data. edit changes etcdinit's container, and may be nil.
func (w *world) mountClaim(name, mountPath string, edit func(*core.Container)) {
	w.Change(func() {
		spec := &w.Set.Spec
		spec.VolumeClaimTemplates = append(spec.VolumeClaimTemplates, core.PersistentVolumeClaim{Name: name})
		starter := &spec.Template.Spec.InitContainers[0]
		starter.VolumeMounts = append(starter.VolumeMounts, core.VolumeMount{Name: name, MountPath: mountPath})
		if edit != nil {
			edit(starter)
		}
		for _, pod := range w.PodNames() {
			w.Claims[name+"-"+pod] = &core.PersistentVolumeClaim{
				Name: name + "-" + pod, UID: "other", Spec: core.PersistentVolumeClaimSpec{VolumeName: "pv-" + pod},
			}
		}
	})
	w.Change(func() {})
}

func (w *world) deletedClaims() string {
	return strings.ReplaceAll(strings.Join(w.EventsLike("delete PVC"), " "), "delete PVC ", "")
}

func withArgument(argument string) func(*core.Container) {
	return func(c *core.Container) { c.Args = append(c.Args, argument) }
}

func TestWhichClaimsReplaceDeletes(t *testing.T) {
	t.Parallel()
	const data, both = "data-etcd-1", "data-etcd-1 extra-etcd-1"
	configFile := withArgument("--config-file=/etc/etcd.yaml")
	envFrom := func(c *core.Container) { c.EnvFrom = []core.EnvFromSource{{ConfigMapRef: &core.ConfigMapEnvSource{}}} }
	for name, test := range map[string]struct {
		mountPath             string
		edit                  func(*core.Container)
		isNodeLost, isOnOther bool
		answer, want          string // Without an answer, --yes must be enough.
	}{
		"snapshots":                       {mountPath: "/snapshots", want: data},
		"snapshots in the data directory": {mountPath: "/data/etcd/snapshots", want: data},
		"a volume around the data":        {mountPath: "/", want: data},
		"wal-dir":                         {mountPath: "/wal", edit: withArgument("--wal-dir=/wal/etcd"), want: both},
		"a mount for the WAL":             {mountPath: "/data/etcd/member/wal", want: both},
		"a configuration file":            {mountPath: "/extra", edit: configFile, answer: data, want: data},
		"a configuration file, and both":  {mountPath: "/extra", edit: configFile, answer: "extra-etcd-1, data-etcd-1", want: both},
		"yes names no PVC":                {mountPath: "/extra", edit: configFile, answer: "yes"},
		"a mistyped name":                 {mountPath: "/extra", edit: configFile, answer: "data-etcd-1 extra-etcd-2"},
		"envFrom may set wal-dir":         {mountPath: "/extra", edit: envFrom, answer: both, want: both},
		"snapshots on the lost node":      {mountPath: "/snapshots", isNodeLost: true, answer: both, want: both},
		"these are kept":                  {mountPath: "/snapshots", isNodeLost: true, answer: data, want: data},
		"snapshots on a network disk":     {mountPath: "/snapshots", isNodeLost: true, isOnOther: true, want: data},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.mountClaim("extra", test.mountPath, test.edit)
				if test.isOnOther {
					w.Locked(func() { w.Claims["extra-etcd-1"].Spec.VolumeName = "pv-backup" })
				}
				if test.isNodeLost {
					w.loseNodes("etcd-1")
				}
				r := w.run("replace etcd-1 --yes", test.answer)
				assert.Equal(t, test.want, w.deletedClaims())
				assert.Equal(t, test.want != "", r.err == nil)
				assert.Equal(t, test.answer != "", strings.Contains(r.text, "Type the names of the PVCs"))
				assert.Equal(t, test.answer == "", strings.Contains(r.text, "so they have all writes"))
			})
		})
	}
}

func TestEachClaimIsNamedWithoutQuorum(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.mountClaim("wal", "/wal", withArgument("--wal-dir=/wal"))
		w.mountClaim("snapshots", "/snapshots", nil /* edit */)
		w.SetVolumes(map[string]volume{"etcd-1": damagedVolume, "etcd-2": {}})
		w.fails("recover --yes")
		w.fails("replace etcd-1", "data-etcd-1")
		assert.Empty(t, w.deletedClaims())
		w.succeeds("replace etcd-1", "data-etcd-1 wal-etcd-1")
		assert.Equal(t, "data-etcd-1 wal-etcd-1", w.deletedClaims())
	})
}

// Only the PVC for snapshots is on the lost node.
func TestRecoverDoesNotOfferDataOnNetworkDisk(t *testing.T) {
	leaveToCI(t)
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.mountClaim("snapshots", "/snapshots", nil /* edit */)
		w.SetVolumes(map[string]volume{"etcd-2": {}})
		w.loseNodes("etcd-1")
		w.Locked(func() { w.Claims["data-etcd-1"].Spec.VolumeName = "pv-backup" })
		assert.NotContains(t, w.fails("recover"), "Type the name")
	})
}

func TestReplaceFreesUnboundClaimFromItsNode(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.SetVolumes(map[string]volume{"etcd-1": {HasNoNode: true}})
		w.Locked(func() {
			w.Claims["data-etcd-1"].Spec.VolumeName = ""
			w.Claims["data-etcd-1"].Annotations = map[string]string{"volume.kubernetes.io/selected-node": "full"}
		})
		assert.Contains(t, w.succeeds("status"), "has no volume yet, and is tied to the node full")
		w.succeeds("replace etcd-1 --yes")
		w.wantHealthy(oldCluster, clusterRevision)
	})
}

// The data may be on the host, and the only PVC may hold snapshots.
func TestOnlyClaimBesideHostPathNeedsItsName(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.Locked(func() {
			spec := &w.Set.Spec.Template.Spec
			spec.Volumes = []core.Volume{{Name: "host", HostPath: &core.HostPathVolumeSource{}}}
			spec.InitContainers[0].VolumeMounts = append(spec.InitContainers[0].VolumeMounts, core.VolumeMount{Name: "host", MountPath: "/host"})
			withArgument("--config-file=/etc/etcd.yaml")(&spec.InitContainers[0])
		})
		time.Sleep(time.Minute)
		assert.Contains(t, w.fails("replace etcd-1 --yes"), "Type the names of the PVCs")
		assert.Empty(t, w.deletedClaims())
	})
}

func TestRestartAsksAboutTerminatingClaimForSnapshots(t *testing.T) {
	t.Parallel()
	const question = "completes the deletion of its PVC snapshots-etcd-0"
	inWorld(t, func(t *testing.T, w *world) {
		w.mountClaim("snapshots", "/snapshots", nil /* edit */)
		w.Locked(func() { w.Claims["snapshots-etcd-0"].DeletionTimestamp = new(meta.Now()) })
		assert.Contains(t, w.fails("replace etcd-0 --yes"), question)
		w.wantNoChange()

		w.loseQuorum()
		assert.Contains(t, w.fails("recover --yes"), question)
		assert.Contains(t, w.succeeds("recover --yes", "snapshots-etcd-0"), "Recovered cluster c1", "etcd-0 still has its data")
	})
}

// The user leaves out the name of the PVC with the data, but an interrupted command has already deleted that PVC.
func TestReplaceAsksAboutTerminatingClaimThatWasLeftOut(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.mountClaim("snapshots", "/snapshots", nil /* edit */)
		w.powerOff("etcd-1")
		w.Locked(func() { w.Claims["data-etcd-1"].DeletionTimestamp = new(meta.Now()) })
		assert.Contains(t, w.run("replace etcd-1", "snapshots-etcd-1", "no").text, "completes the deletion of its PVC data-etcd-1")
		w.wantNoChange()
	})
}

func TestReplaceListsClaimWhosePlaceIsUnknown(t *testing.T) {
	t.Parallel()
	inWorld(t, func(t *testing.T, w *world) {
		w.mountClaim("snapshots", "/snapshots", nil /* edit */)
		w.denyNodes()
		w.loseNodes("etcd-1")
		assert.Contains(t, w.succeeds("replace etcd-1", "data-etcd-1 snapshots-etcd-1"), "may tie etcd-1 to a lost node")
	})
}
