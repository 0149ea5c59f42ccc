package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

// Find returns the StatefulSet's backup CronJob. name is the value of --cronjob.
func Find(ctx context.Context, c *kube.Cluster, name string) (*podspec.BackupJob, error) {
	j, err := findJob(ctx, c, name, "backup", "snapshot", "save")
	if err != nil {
		return nil, err
	}
	return podspec.AsBackupJob(j)
}

// openBackups makes the checks that precede the snapshot commands.
func openBackups(ctx context.Context, c *kube.Cluster, cronJob string) (*podspec.BackupJob, error) {
	if err := c.CheckPermissions(ctx, kube.JobPermissions()); err != nil {
		return nil, err
	}
	return Find(ctx, c, cronJob)
}

// RunSave is the command snapshot save.
func RunSave(ctx context.Context, c *kube.Cluster, cronJob string) error {
	b, err := openBackups(ctx, c, cronJob)
	if err != nil {
		return err
	}
	return Save(ctx, c, b)
}

// RunList is the command snapshot list.
func RunList(ctx context.Context, c *kube.Cluster, cronJob string) error {
	b, err := openBackups(ctx, c, cronJob)
	if err != nil {
		return err
	}
	return showJob(ctx, c, b.Job, "snapshot", "list", b.Location)
}

// StatusOptions are the argument and the flags of snapshot status.
type StatusOptions struct {
	Snapshot, CronJob string
	SkipHashCheck     bool
}

// RunStatus is the command snapshot status.
func RunStatus(ctx context.Context, c *kube.Cluster, o StatusOptions) error {
	b, err := openBackups(ctx, c, o.CronJob)
	if err != nil {
		return err
	}
	place := b.Location
	if o.Snapshot != "" {
		files, err := List(ctx, c, b)
		if err != nil {
			return err
		}
		file, err := FindSnapshot(c, files, o.Snapshot)
		if err != nil {
			return err
		}
		place = podspec.EscapeDollars(file.Path)
	}
	return Check(ctx, c, b, place, o.SkipHashCheck)
}

// DifferenceError means that a snapshot was saved, but that the members' data differs.
type DifferenceError struct{ error }

// Save saves a snapshot. It prunes nothing, because the operator may still need an older snapshot.
func Save(ctx context.Context, c *kube.Cluster, b *podspec.BackupJob, flags ...string) error {
	// A snapshot is pruned only if it exceeds both --keep and --keep-for, and neither can be unset.
	always := []string{"--keep=" + strconv.Itoa(math.MaxInt32), "--min-age=0s"}
	o, err := runAndShow(ctx, c, b.Job, slices.Concat(b.Args, always, flags)...)
	if err != nil || !o.FailedOnlyForDifference() {
		return cmp.Or(err, o.Err())
	}
	hint := "see " + output.CorruptionSection
	if p := podNamedIn(o, c.Pods); p != nil {
		hint = "if your keys are right in another pod, run " + c.CommandLine("replace", p.Name)
	}
	return DifferenceError{console.WithHints("a snapshot was saved, but "+o.LastMessage(), hint)}
}

// SaveNewCluster saves the first snapshot after a restore or a recovery.
func SaveNewCluster(ctx context.Context, c *kube.Cluster, b *podspec.BackupJob) error {
	c.User.Say("Saving a snapshot of the new cluster.")
	err := Save(ctx, c, b)
	if _, differs := errors.AsType[DifferenceError](err); err != nil && !differs {
		return console.WithHints("the new cluster is running, but has no snapshot: "+err.Error()+
			"\n\nUntil it has one, an automatic restore would bring back the old cluster's data.",
			"if the data has an older root password, put that password in root's Secret",
			"fix the cause, run "+c.CommandLine("snapshot", "save")+", and then start the clients")
	}
	return err
}

// Check runs etcdinit snapshot status for a snapshot or a location, and prints its output.
func Check(ctx context.Context, c *kube.Cluster, b *podspec.BackupJob, place string, skipHashCheck bool) error {
	const withoutProgress = "--log-level=warn"
	return showJob(ctx, c, b.Job, "snapshot", "status", place, withoutProgress, "--skip-hash-check="+strconv.FormatBool(skipHashCheck))
}

// List returns the files in the backup location.
func List(ctx context.Context, c *kube.Cluster, b *podspec.BackupJob) (files output.Listing, err error) {
	o, err := c.RunJob(ctx, b.Job, "snapshot", "list", b.Location, "--output=json", "--log-format=json")
	if err == nil {
		err = o.Err()
	}
	if err == nil {
		err = o.Decode(&files)
	}
	if err != nil {
		return output.Listing{}, fmt.Errorf("cannot list the snapshots: %w", err)
	}
	return files, nil
}

// FindSnapshot does not repeat the name in its error, because a URL may contain a password.
func FindSnapshot(c *kube.Cluster, files output.Listing, name string) (output.SnapshotFile, error) {
	if file, found := files.Find(name); found {
		return file, nil
	}
	return output.SnapshotFile{}, console.WithHints("the backup location has no such snapshot",
		"use a name that "+c.CommandLine("snapshot", "list")+" shows", "to use another file, first copy it to the backup location")
}
