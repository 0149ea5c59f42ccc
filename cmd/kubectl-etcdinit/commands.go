package main

import (
	"context"

	"github.com/spf13/cobra"
	"k8s.io/cli-runtime/pkg/genericclioptions"
)

// options are the plugin's own flags, and the command's argument.
type options struct {
	statefulSet   string
	cronJob       string
	clusterID     string
	yes           bool
	skipHashCheck bool
	compact       bool
	argument      string // a pod's or a snapshot's name, or ""
}

// commandBuilder has what all commands share.
type commandBuilder struct {
	kubeFlags *genericclioptions.ConfigFlags
	user      *console
	options   options
}

func newRootCommand(kubeFlags *genericclioptions.ConfigFlags, user *console) *cobra.Command {
	b := &commandBuilder{kubeFlags: kubeFlags, user: user}
	root := group("kubectl-etcdinit", "Repair, recover and restore an etcd StatefulSet that uses etcdinit")
	root.Long = root.Short + ".\n\nStart with the status command. The runbook is docs/recovery-kubernetes.md in etcdinit's manual."
	root.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl etcdinit"}
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.CompletionOptions.DisableDefaultCmd = true
	root.SetOut(user.out)
	root.Version = version
	root.Flags().Bool("version", false, "Print the plugin's version") // cobra's own flag would take -v, which is kubectl's verbosity.
	kubeFlags.AddFlags(root.PersistentFlags())
	root.PersistentFlags().StringVar(&b.options.statefulSet, "statefulset", "",
		"`NAME` of the StatefulSet; required if several in the namespace use etcdinit")

	status := b.command("status", "Show the state of each pod, and which command to run next", (*cluster).status)

	replace := b.command("replace POD", "Give a member an empty volume, and wait until it votes again", (*cluster).replace)
	replace.Args = cobra.ExactArgs(1)

	recoverQuorum := b.command("recover", "Recover a lost quorum from the newest surviving data", (*cluster).recoverQuorum)

	restore := b.command("restore [SNAPSHOT]", "Replace the cluster's data with a snapshot", (*cluster).restore)
	restore.Args = cobra.MaximumNArgs(1)
	restore.Flags().StringVar(&b.options.clusterID, "cluster-id", "",
		"`ID` of the cluster whose data is discarded; needed only if the members cannot report it")

	cancel := b.command("cancel", "Give up an unfinished recover or restore", (*cluster).cancel)

	save := b.command("save", "Save a snapshot without pruning older ones", (*cluster).snapshotSave)
	list := b.command("list", "List the snapshots", (*cluster).snapshotList)
	check := b.command("status [SNAPSHOT]", "Check a snapshot; by default, the one that an automatic restore would use",
		(*cluster).snapshotStatus)
	check.Args = cobra.MaximumNArgs(1)
	snapshot := group("snapshot", "Save, list and check snapshots with the backup CronJob's settings")
	snapshot.AddCommand(save, list, check)

	defrag := b.command("defrag", "Defragment the members with the defrag CronJob's settings", (*cluster).defrag)
	defrag.Flags().BoolVar(&b.options.compact, "compact", false, "First discard the history of all keys, to clear a NOSPACE alarm")

	for _, c := range []*cobra.Command{replace, recoverQuorum, restore, cancel} {
		c.Flags().BoolVar(&b.options.yes, "yes", false, "Answer yes to the confirmation, unless it asks for a name")
	}
	for _, c := range []*cobra.Command{recoverQuorum, restore, save, list, check, defrag} {
		c.Flags().StringVar(&b.options.cronJob, "cronjob", "", "`NAME` of the CronJob, if it is not STATEFULSET-backup or STATEFULSET-defrag")
	}
	for _, c := range []*cobra.Command{restore, check} {
		c.Flags().BoolVar(&b.options.skipHashCheck, "skip-hash-check", false, "Accept a copied database file, which has no checksum")
	}
	root.AddCommand(status, replace, recoverQuorum, restore, cancel, snapshot, defrag)
	return root
}

// group returns a command that only has subcommands. Without RunE, cobra would accept a misspelled one.
func group(name, summary string) *cobra.Command {
	return &cobra.Command{Use: name, Short: summary, Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error { return c.Help() }}
}

// command returns a command that finds the StatefulSet, and then calls run.
func (b *commandBuilder) command(usage, summary string, run func(*cluster, context.Context) error) *cobra.Command {
	return &cobra.Command{
		Use: usage, Short: summary, Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, args []string) error {
			ctx := command.Context()
			if len(args) > 0 {
				b.options.argument = args[0]
			}
			c, err := connect(ctx, b.kubeFlags, b.options, b.user)
			if err != nil {
				return err
			}
			err = run(c, ctx)
			if err != nil && ctx.Err() != nil {
				return c.interruptedError(command.Name())
			}
			return err
		},
	}
}

// interruptedError says how to continue after Ctrl-C.
func (c *cluster) interruptedError(command string) error {
	const finish = "to finish, run the same command again"
	switch command {
	case "restore", "recover":
		return withHints("interrupted: members may stay down until you finish or cancel", finish, "to give up, run "+c.commandLine("cancel"))
	case "replace", "cancel":
		return withHints("interrupted: members may stay down until you finish", finish)
	}
	return withHints("interrupted")
}
