package backup

import (
	"context"
	"slices"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
)

// DefragOptions are the flags of defrag.
type DefragOptions struct {
	CronJob string
	Compact bool
}

// RunDefrag is the command defrag.
func RunDefrag(ctx context.Context, c *kube.Cluster, o DefragOptions) error {
	if err := c.CheckPermissions(ctx, kube.JobPermissions()); err != nil {
		return err
	}
	j, err := findJob(ctx, c, o.CronJob, "defrag", "defrag")
	if err != nil {
		return err
	}
	args := slices.Clone(j.Args)
	if o.Compact {
		args = append(args, "--compact")
	}
	return showJob(ctx, c, j, args...)
}
