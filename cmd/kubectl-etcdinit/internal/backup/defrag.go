package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// defragTimeout is the default of etcdinit defrag. A member's own setting may be unlimited.
const defragTimeout = "5m"

// DefragOptions are the flags of defrag.
type DefragOptions struct {
	CronJob string
	Compact bool
}

// RunDefrag is the command defrag. It runs a pod of the defrag CronJob, even of a suspended one. Without that CronJob, it runs in
// a member's pod, because a full quota is no time for a deployment.
func RunDefrag(ctx context.Context, c *kube.Cluster, o DefragOptions) error {
	if err := c.CheckPermissions(ctx, kube.JobPermissions()); err != nil {
		return err
	}
	j, err := findDefragJob(ctx, c, o.CronJob)
	if err != nil {
		return err
	}
	var flags []string
	if o.Compact {
		flags = append(flags, "--compact")
	}
	if j == nil {
		return defragInMembersPod(ctx, c, flags)
	}
	return showJob(ctx, c, j, slices.Concat(j.Args, flags)...)
}

// CheckCanDefrag fails if the command defrag, without flags, has nowhere to run.
func CheckCanDefrag(ctx context.Context, c *kube.Cluster) error {
	_, err := findDefragJob(ctx, c, "" /* name */)
	return err
}

// findDefragJob returns nil if there is no CronJob, and a member's pod can take its place. name is the value of --cronjob.
func findDefragJob(ctx context.Context, c *kube.Cluster, name string) (*podspec.Job, error) {
	j, err := findJob(ctx, c, name, "defrag", "defrag")
	if _, isMissing := errors.AsType[*NoCronJobError](err); isMissing && name == "" && c.Starter.CheckEphemeralMounts() == nil {
		return nil, nil
	}
	return j, err
}

// defragInMembersPod uses the member's settings and credentials, as replace does.
func defragInMembersPod(ctx context.Context, c *kube.Cluster, flags []string) error {
	if err := c.CheckPermissions(ctx, []kube.Permission{kube.AddContainersPermission}); err != nil {
		return err
	}
	pods := lists.Filter(c.Pods, podstate.IsReady)
	if len(pods) == 0 { // Some probes fail while the quota is full.
		pods = lists.Filter(c.Pods, func(p *core.Pod) bool { return podstate.IsLive(p) && podstate.IsRunning(p, c.Starter.Etcd.Name) })
	}
	if len(pods) == 0 {
		return console.WithHints("etcd runs in no pod", "to see why, run "+c.CommandLine("status"))
	}
	c.User.Say("There is no CronJob %s-defrag, so the command runs in %s.", c.Set.Name, pods[0].Name)
	adjust := func(container *core.Container) {
		podspec.SetSetting(container, "log-format", "console")
		podspec.SetSetting(container, "timeout", defragTimeout)
	}
	o, err := c.RunInPod(ctx, pods[0].Name, kube.PodCommand{Args: append([]string{"defrag"}, flags...), Adjust: adjust})
	c.User.Printf("%s", o.Text)
	if o.Status.IsConfigError() {
		return console.WithHints(o.Err().Error(), "if the members lack root's credentials, add a defrag CronJob that has them")
	}
	return cmp.Or(err, o.Err())
}
