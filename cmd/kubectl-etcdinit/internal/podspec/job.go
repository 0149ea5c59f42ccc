package podspec

import (
	"fmt"
	"slices"
	"strings"

	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
)

// Job is a CronJob that runs etcdinit.
type Job struct {
	CronJob *batch.CronJob
	Index   int      // of etcdinit's container
	Program []string // empty if etcdinit is the image's entrypoint
	Args    []string // beginning with etcdinit's command
	// LastNode is where the latest of its pods has run, or "".
	LastNode string
}

// Template returns the template of the CronJob's pods.
func (j *Job) Template() *core.PodTemplateSpec { return &j.CronJob.Spec.JobTemplate.Spec.Template }

// Container returns etcdinit's container in the template.
func (j *Job) Container() *core.Container { return &j.Template().Spec.Containers[j.Index] }

// AsJob returns nil unless one of the CronJob's containers has arguments that begin with command.
func AsJob(cronJob *batch.CronJob, command []string) *Job {
	for i := range cronJob.Spec.JobTemplate.Spec.Template.Spec.Containers {
		container := cronJob.Spec.JobTemplate.Spec.Template.Spec.Containers[i]
		container.Name = "etcdinit" // The CronJob's name or label has already identified it, whatever its image is called.
		program, first, rest := etcdinitCommand(&container)
		args := append([]string{first}, rest...)
		if len(args) >= len(command) && slices.Equal(args[:len(command)], command) {
			return &Job{CronJob: cronJob, Index: i, Program: program, Args: args}
		}
	}
	return nil
}

// BackupJob is the CronJob that runs etcdinit snapshot save LOCATION.
type BackupJob struct {
	*Job
	Location string // as in the CronJob's arguments, so it may contain $(NAME)
}

// AsBackupJob fails unless the job's arguments name a backup location.
func AsBackupJob(j *Job) (*BackupJob, error) {
	if len(j.Args) < 3 || strings.HasPrefix(j.Args[2], "-") {
		return nil, fmt.Errorf("the arguments of the CronJob %s do not begin with snapshot save LOCATION", j.CronJob.Name)
	}
	// The other snapshot commands and a restore need these two flags too, and find them among the variables.
	flags, _ := extractFlags(j.Args, func(name string) FlagKind {
		if name == "age-identity-file" || name == "s3-instance-role" {
			return kindOfOwnFlag(name)
		}
		return 0
	})
	setAsVariables(j.Container(), flags)
	return &BackupJob{Job: j, Location: j.Args[2]}, nil
}
