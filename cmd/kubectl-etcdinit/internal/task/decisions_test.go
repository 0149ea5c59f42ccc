package task

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

func TestFateOfDisk(t *testing.T) {
	t.Parallel()
	from := func(source, cluster string, index uint64) output.Disk {
		d := output.Disk{Kind: output.DiskValid, ClusterID: "c2"}
		d.Record.Restored = &output.Origin{Source: source}
		d.Record.Restored.Rebirth.Of = output.LogPosition{ClusterID: cluster, Index: index}
		return d
	}
	inPlace := podspec.Task{Container: podspec.RestoreContainer, OldCluster: "c1", Snapshot: "/backup/a.db"}
	toEmpty := podspec.Task{Container: podspec.RestoreContainer, Snapshot: "/backup/a.db"}
	recovery := podspec.Task{Container: podspec.RecoverContainer, OldCluster: "c1"}
	for name, test := range map[string]struct {
		task podspec.Task
		disk output.Disk
		want dataFate
	}{
		"restored":                    {task: inPlace, disk: from("a.db", "c1", 0), want: fateReplaced},
		"restored to an empty volume": {task: toEmpty, disk: from("a.db", "", 0), want: fateReplaced},
		"recovered":                   {task: recovery, disk: from("", "c1", 7), want: fateReplaced},
		"another snapshot":            {task: inPlace, disk: from("b.db", "c1", 0), want: fateUnknown},
		"an earlier restore":          {task: inPlace, disk: from("a.db", "c0", 0), want: fateUnknown},
		"an earlier recovery":         {task: recovery, disk: from("", "c0", 7), want: fateUnknown},
		"restored, not recovered":     {task: recovery, disk: from("a.db", "c1", 0), want: fateUnknown},
		"the old data":                {task: inPlace, disk: output.Disk{Kind: output.DiskValid, ClusterID: "c1"}, want: fateKept},
		"committed":                   {task: inPlace, disk: output.Disk{ClusterID: "c1", Rebirth: "/new"}, want: fateUnchanged},
		"empty":                       {task: inPlace, disk: output.Disk{Kind: output.DiskEmpty}, want: fateUnchanged},
		"unread":                      {task: toEmpty, want: fateUnknown},
		"in use":                      {task: toEmpty, disk: output.Disk{Kind: output.DiskInUse}, want: fateUnknown},
	} {
		assert.Equal(t, test.want, fateOfDisk(test.task, test.disk), name)
	}
}

func TestQuestionBeforeCancel(t *testing.T) {
	t.Parallel()
	empty, damaged := output.Disk{Kind: output.DiskEmpty}, output.Disk{Kind: output.DiskDamaged}
	committed := output.Disk{Kind: output.DiskValid, Rebirth: "/new"}
	for name, test := range map[string]struct {
		disks   []output.Disk
		warning string // "" if there is no question
	}{
		"one is intact":      {disks: []output.Disk{empty, {Kind: output.DiskValid}}},
		"none can be empty":  {disks: []output.Disk{damaged, committed}},
		"no replicas":        {warning: "an empty cluster can start"},
		"damaged and empty":  {disks: []output.Disk{damaged, empty}, warning: "is damaged"},
		"damaged and unread": {disks: []output.Disk{damaged, {}}, warning: "could not be read"},
		"crashing and empty": {disks: []output.Disk{{Kind: output.DiskValid, CrashesEtcd: true}, empty}, warning: "keeps crashing"},
		"committed":          {disks: []output.Disk{committed, empty}, warning: "A member that has committed cannot start"},
	} {
		q, mustAsk := questionBeforeCancel(test.disks)
		assert.Equal(t, test.warning != "", mustAsk, name)
		assert.Contains(t, strings.Join(q.Warnings, " "), test.warning, name)
	}
}

func TestSharedNodeWarning(t *testing.T) {
	t.Parallel()
	for nodes, want := range map[string]string{
		"a": "", "a,a": "", "a,b,c": "", ",,a": "", "a,a,b,b,c": "",
		"a,a,b": "2 of the 3 members run on the node a", "b,a,a,c": "2 of the 4", "a,b,a,c,a": "3 of the 5",
	} {
		var pods []*core.Pod
		for node := range strings.SplitSeq(nodes, ",") {
			pods = append(pods, &core.Pod{Spec: core.PodSpec{NodeName: node}})
		}
		warning := SharedNodeWarning(pods, func(...string) string { return "" })
		assert.Equal(t, want == "", warning == "", nodes)
		assert.Contains(t, warning, want, nodes)
	}
}
