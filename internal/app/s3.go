package app

import (
	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/backup"
)

// s3InstanceRoleFlag is the only flag about S3. The other settings are AWS's variables and files.
func s3InstanceRoleFlag(category string) cli.Flag {
	return &cli.BoolFlag{
		Name: "s3-instance-role", EnvVars: []string{"ETCDINIT_S3_INSTANCE_ROLE"}, Category: category,
		Usage: "if there are no other credentials for s3://, get those of the EC2 instance's role from the metadata service",
	}
}

// s3Options are the settings for an s3:// location.
func (a *app) s3Options(c *cli.Context) backup.S3Options {
	return backup.S3Options{Getenv: a.lookupEnv, InstanceRole: c.Bool("s3-instance-role")}
}
