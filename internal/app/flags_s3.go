package app

import (
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/app/settings"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

// locationOptions are the flags that give access to the snapshots in a location.
type locationOptions struct {
	instanceRole bool
	identityFile string
}

// instanceRoleFlag is the only flag about S3. The other settings are AWS's variables and files.
func (o *locationOptions) instanceRoleFlag(category string) cli.Flag {
	return &cli.BoolFlag{
		Name: "s3-instance-role", EnvVars: []string{settings.InstanceRoleVariable}, Category: category,
		Usage:       "if no other S3 credentials are found, get credentials for the EC2 instance role from the metadata service",
		Destination: &o.instanceRole,
	}
}

// s3Options returns the settings for a location in S3.
func (a *app) s3Options(o locationOptions, timeout time.Duration) snapstore.Options {
	return snapstore.Options{Getenv: a.lookupEnv, InstanceRole: o.instanceRole, Timeout: timeout, Log: a.log}
}

// locationTimeoutFlag is the --timeout of the commands that only read a location.
func locationTimeoutFlag(timeout *time.Duration, usage string) cli.Flag {
	return &cli.DurationFlag{
		Name: "timeout", Value: time.Minute, EnvVars: []string{"ETCDINIT_TIMEOUT"}, Usage: usage + "; 0 means no limit",
		Action: func(_ *cli.Context, limit time.Duration) error {
			if limit < 0 {
				return exit.UsageWithHints("--timeout " + limit.String() + " is negative; 0 means no limit")
			}
			return nil
		},
		Destination: timeout,
	}
}
