package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// backupJob is the CronJob that runs etcdinit snapshot save LOCATION.
type backupJob struct {
	*job
	location string // as in the CronJob's arguments, so it may contain $(NAME)
}

// snapshotFile is a file in the backup location. Only those that snapshot save has written have a cluster and a revision.
type snapshotFile struct {
	Name, Path string
	Time       time.Time
	ClusterID  string
	Revision   int64
}

// listing is the output of etcdinit snapshot list. Each list is sorted from oldest to newest.
type listing struct{ Snapshots, OtherFiles []snapshotFile }

func (c *cluster) findBackupJob(ctx context.Context) (*backupJob, error) {
	j, err := c.findJob(ctx, "backup", "snapshot", "save")
	if err != nil {
		return nil, err
	}
	return asBackupJob(j)
}

func asBackupJob(j *job) (*backupJob, error) {
	if len(j.args) < 3 || strings.HasPrefix(j.args[2], "-") {
		return nil, fmt.Errorf("the arguments of the CronJob %s do not begin with snapshot save LOCATION", j.cronJob.Name)
	}
	// The other snapshot commands and a restore need these two flags too, and find them among the variables.
	flags, _ := extractFlags(j.args, func(name string) flagKind {
		if name == "age-identity-file" || name == "s3-instance-role" {
			return kindOfOwnFlag(name)
		}
		return 0
	})
	setAsVariables(j.container(), flags)
	return &backupJob{job: j, location: j.args[2]}, nil
}

// openBackups makes the checks that precede the snapshot commands.
func (c *cluster) openBackups(ctx context.Context) (*backupJob, error) {
	if err := c.checkPermissions(ctx, jobPermissions()); err != nil {
		return nil, err
	}
	return c.findBackupJob(ctx)
}

// snapshotSave is the command snapshot save.
func (c *cluster) snapshotSave(ctx context.Context) error {
	b, err := c.openBackups(ctx)
	if err != nil {
		return err
	}
	return c.save(ctx, b)
}

// snapshotList is the command snapshot list.
func (c *cluster) snapshotList(ctx context.Context) error {
	b, err := c.openBackups(ctx)
	if err != nil {
		return err
	}
	return c.showJob(ctx, b.job, "snapshot", "list", b.location)
}

// snapshotStatus is the command snapshot status.
func (c *cluster) snapshotStatus(ctx context.Context) error {
	b, err := c.openBackups(ctx)
	if err != nil {
		return err
	}
	place := b.location
	if c.options.argument != "" {
		files, err := c.listSnapshots(ctx, b)
		if err != nil {
			return err
		}
		file, err := c.findSnapshot(files, c.options.argument)
		if err != nil {
			return err
		}
		place = escapeDollars(file.Path)
	}
	return c.checkSnapshot(ctx, b, place, c.options.skipHashCheck)
}

// save saves a snapshot. It prunes nothing, because the operator may still need an older snapshot.
func (c *cluster) save(ctx context.Context, b *backupJob, flags ...string) error {
	// A snapshot is pruned only if it exceeds both --keep and --keep-for, and neither can be unset.
	always := []string{"--keep=" + strconv.Itoa(math.MaxInt32), "--min-age=0s"}
	return c.showJob(ctx, b.job, slices.Concat(b.args, always, flags)...)
}

// saveNewCluster saves the first snapshot after a restore or a recovery.
func (c *cluster) saveNewCluster(ctx context.Context, b *backupJob) error {
	c.user.say("Saving a snapshot of the new cluster.")
	if err := c.save(ctx, b); err != nil {
		return withHints("the new cluster is running, but has no snapshot: "+err.Error()+
			"\n\nUntil it has one, an automatic restore would bring back the old cluster's data.",
			"if the data has an older root password, put that password in root's Secret",
			"fix the cause, run "+c.commandLine("snapshot", "save")+", and then start the clients")
	}
	return nil
}

func (c *cluster) checkSnapshot(ctx context.Context, b *backupJob, place string, skipHashCheck bool) error {
	const withoutProgress = "--log-level=warn"
	return c.showJob(ctx, b.job, "snapshot", "status", place, withoutProgress, "--skip-hash-check="+strconv.FormatBool(skipHashCheck))
}

func (c *cluster) listSnapshots(ctx context.Context, b *backupJob) (files listing, err error) {
	o, err := c.runJob(ctx, b.job, "snapshot", "list", b.location, "--output=json", "--log-format=json")
	if err == nil {
		err = o.err()
	}
	if err == nil {
		err = o.decode(&files)
	}
	if err != nil {
		return listing{}, fmt.Errorf("cannot list the snapshots: %w", err)
	}
	return files, nil
}

func (l listing) all() []snapshotFile { return slices.Concat(l.OtherFiles, l.Snapshots) }

// find returns the file with a name or a path.
func (l listing) find(name string) (snapshotFile, bool) {
	for _, file := range l.all() {
		if name == file.Name || name == file.Path {
			return file, true
		}
	}
	return snapshotFile{}, false
}

// findSnapshot does not repeat the name in its error, because a URL may contain a password.
func (c *cluster) findSnapshot(files listing, name string) (snapshotFile, error) {
	if file, found := files.find(name); found {
		return file, nil
	}
	return snapshotFile{}, withHints("the backup location has no such snapshot",
		"use a name that "+c.commandLine("snapshot", "list")+" shows", "to use another file, first copy it to the backup location")
}

// highestRevision returns the cluster's snapshot with the highest revision.
func (l listing) highestRevision(clusterID string) (highest snapshotFile, found bool) {
	for _, s := range l.Snapshots {
		if s.ClusterID == clusterID && s.Revision >= highest.Revision {
			highest, found = s, true
		}
	}
	return highest, found
}
