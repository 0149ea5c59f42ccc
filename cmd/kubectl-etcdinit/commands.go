package main

import (
	"context"

	"github.com/spf13/cobra"
	"k8s.io/cli-runtime/pkg/genericclioptions"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/backup"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/recovery"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/replace"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/restore"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/status"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/task"
)

// commandBuilder has what all commands share.
type commandBuilder struct {
	kubeFlags   *genericclioptions.ConfigFlags
	user        *console.Console
	statefulSet string
}

func newRootCommand(kubeFlags *genericclioptions.ConfigFlags, user *console.Console) *cobra.Command {
	b := &commandBuilder{kubeFlags: kubeFlags, user: user}
	root := group("kubectl-etcdinit", "Repair, recover and restore an etcd StatefulSet that uses etcdinit")
	root.Long = root.Short + ".\n\nStart with the status command. The runbook is docs/recovery-kubernetes.md in etcdinit's manual."
	root.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl etcdinit"}
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.CompletionOptions.DisableDefaultCmd = true
	root.SetOut(user.Out)
	root.Version = version
	root.Flags().Bool("version", false, "Print the plugin's version") // cobra's own flag would take -v, which is kubectl's verbosity.
	kubeFlags.AddFlags(root.PersistentFlags())
	root.PersistentFlags().StringVar(&b.statefulSet, "statefulset", "",
		"`NAME` of the StatefulSet; required if several in the namespace use etcdinit")

	snapshot := group("snapshot", "Save, list and check snapshots with the backup CronJob's settings")
	snapshot.AddCommand(b.snapshotSaveCommand(), b.snapshotListCommand(), b.snapshotStatusCommand())
	root.AddCommand(b.command("status", "Show the members and the last snapshot, and which command to run next", status.Run),
		b.replaceCommand(), b.recoverCommand(), b.restoreCommand(), b.cancelCommand(), snapshot, b.defragCommand())
	return root
}

func (b *commandBuilder) replaceCommand() *cobra.Command {
	var o replace.Options
	command := b.command("replace POD", "Give a member an empty volume, and wait until it votes again",
		func(ctx context.Context, c *kube.Cluster) error { return replace.Run(ctx, c, o) })
	command.Args = storeArgument(&o.Pod, cobra.ExactArgs(1))
	addYesFlag(command, &o.Yes)
	return command
}

func (b *commandBuilder) recoverCommand() *cobra.Command {
	var o recovery.Options
	command := b.command("recover", "Recover a lost quorum from the newest surviving data",
		func(ctx context.Context, c *kube.Cluster) error { return recovery.Run(ctx, c, o) })
	addYesFlag(command, &o.Yes)
	addCronJobFlag(command, &o.CronJob)
	return command
}

func (b *commandBuilder) restoreCommand() *cobra.Command {
	var o restore.Options
	command := b.command("restore [SNAPSHOT]", "Replace the cluster's data with a snapshot",
		func(ctx context.Context, c *kube.Cluster) error { return restore.Run(ctx, c, o) })
	command.Args = storeArgument(&o.Snapshot, cobra.MaximumNArgs(1))
	command.Flags().StringVar(&o.ClusterID, "cluster-id", "",
		"`ID` of the cluster whose data is discarded; needed only if the members cannot report it")
	addYesFlag(command, &o.Yes)
	addCronJobFlag(command, &o.CronJob)
	addSkipHashCheckFlag(command, &o.SkipHashCheck)
	return command
}

func (b *commandBuilder) cancelCommand() *cobra.Command {
	var yes bool
	command := b.command("cancel", "Give up an unfinished recover or restore",
		func(ctx context.Context, c *kube.Cluster) error { return task.RunCancel(ctx, c, yes) })
	addYesFlag(command, &yes)
	return command
}

func (b *commandBuilder) snapshotSaveCommand() *cobra.Command {
	var cronJob string
	command := b.command("save", "Save a snapshot without pruning older ones",
		func(ctx context.Context, c *kube.Cluster) error { return backup.RunSave(ctx, c, cronJob) })
	addCronJobFlag(command, &cronJob)
	return command
}

func (b *commandBuilder) snapshotListCommand() *cobra.Command {
	var cronJob string
	command := b.command("list", "List the snapshots",
		func(ctx context.Context, c *kube.Cluster) error { return backup.RunList(ctx, c, cronJob) })
	addCronJobFlag(command, &cronJob)
	return command
}

func (b *commandBuilder) snapshotStatusCommand() *cobra.Command {
	var o backup.StatusOptions
	command := b.command("status [SNAPSHOT]", "Check a snapshot; by default, the one that an automatic restore would use",
		func(ctx context.Context, c *kube.Cluster) error { return backup.RunStatus(ctx, c, o) })
	command.Args = storeArgument(&o.Snapshot, cobra.MaximumNArgs(1))
	addCronJobFlag(command, &o.CronJob)
	addSkipHashCheckFlag(command, &o.SkipHashCheck)
	return command
}

func (b *commandBuilder) defragCommand() *cobra.Command {
	var o backup.DefragOptions
	command := b.command("defrag", "Defragment the members, with the defrag CronJob's settings if there is one",
		func(ctx context.Context, c *kube.Cluster) error { return backup.RunDefrag(ctx, c, o) })
	command.Flags().BoolVar(&o.Compact, "compact", false, "First discard the history of all keys, to clear a NOSPACE alarm")
	addCronJobFlag(command, &o.CronJob)
	return command
}

func addYesFlag(command *cobra.Command, yes *bool) {
	command.Flags().BoolVar(yes, "yes", false, "Answer yes to the confirmation, unless it asks for a name")
}

func addCronJobFlag(command *cobra.Command, name *string) {
	command.Flags().StringVar(name, "cronjob", "", "`NAME` of the CronJob, if it is not STATEFULSET-backup or STATEFULSET-defrag")
}

func addSkipHashCheckFlag(command *cobra.Command, skip *bool) {
	command.Flags().BoolVar(skip, "skip-hash-check", false, "Accept a copied database file, which has no checksum")
}

// storeArgument returns a check of the arguments that also stores the first one.
func storeArgument(argument *string, check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(command *cobra.Command, args []string) error {
		if len(args) > 0 {
			*argument = args[0]
		}
		return check(command, args)
	}
}

// group returns a command that only has subcommands. Without RunE, cobra would accept a misspelled one.
func group(name, summary string) *cobra.Command {
	return &cobra.Command{Use: name, Short: summary, Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error { return c.Help() }}
}

// command returns a command that finds the StatefulSet, and then calls run.
func (b *commandBuilder) command(usage, summary string, run func(context.Context, *kube.Cluster) error) *cobra.Command {
	return &cobra.Command{
		Use: usage, Short: summary, Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			ctx := command.Context()
			cronJob, _ := command.Flags().GetString("cronjob") // Not every command has this flag.
			c, err := kube.Connect(ctx, b.kubeFlags, kube.Selection{StatefulSet: b.statefulSet, CronJob: cronJob}, b.user)
			if err != nil {
				return err
			}
			err = run(ctx, c)
			if err != nil && ctx.Err() != nil {
				return interruptedError(c, command.Name())
			}
			return err
		},
	}
}

// interruptedError says how to continue after Ctrl-C.
func interruptedError(c *kube.Cluster, command string) error {
	const finish = "to finish, run the same command again"
	switch command {
	case "restore", "recover":
		return console.WithHints("interrupted: members may stay down until you finish or cancel",
			finish, "to give up, run "+c.CommandLine("cancel"))
	case "replace", "cancel":
		return console.WithHints("interrupted: members may stay down until you finish", finish)
	}
	return console.WithHints("interrupted")
}
