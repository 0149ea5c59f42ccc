package app

import (
	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

type snapshotInitOptions struct {
	noWriteTest bool
}

func (a *app) snapshotInitCommand() command {
	var o snapshotInitOptions
	return command{
		name:      "init",
		usage:     "create a snapshot directory and check that it is writable",
		argsUsage: "DIRECTORY",
		description: `Creates the directory if it does not exist, and checks that the current user can
write to it. Run this command once, as the user who will save the snapshots, while
the backup volume is mounted. Other commands never create the directory, because a
missing directory indicates that the correct volume is not mounted.

   etcdinit snapshot init /backup/etcd

Exit statuses:

   0   the directory is ready
   20  the current user does not have permission to write to the directory
   31  the write failed`,
		flags: []cli.Flag{
			&cli.BoolFlag{
				Name: "no-write-test", Destination: &o.noWriteTest,
				Usage: "accept an existing directory without testing a write; use this if the directory is only used for restores",
			},
			outputFlag(),
		},
		run: func(c *cli.Context) error { return a.runSnapshotInit(c, &o) },

		takesSnapshotLocation: true,
	}
}

func (a *app) runSnapshotInit(c *cli.Context, o *snapshotInitOptions) error {
	store, err := a.storeOfLocationArgument(c, a.s3Options(locationOptions{}, 0))
	if err != nil {
		return err
	}
	at := store.Location()
	if at.Dir == "" {
		return exit.UsageWithHints("snapshot init is only for a directory", "a prefix in a bucket needs no preparation")
	}
	if err := snapstore.MakeDirectory(at, !o.noWriteTest); err != nil {
		return err
	}
	return a.print(struct {
		Location string `json:"location"`
	}{at.Dir}, at.Dir+" is ready for snapshots")
}
