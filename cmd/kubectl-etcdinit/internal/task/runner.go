// Package task implements the steps that replace, recover and restore share. A Runner asks the user, follows a task
// through the pods (follow.go), empties a volume without a quorum (empty_volume.go), and finishes or cancels the task.
// The command cancel is here too, because recover also cancels.
package task

import (
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
)

// Runner carries out the steps that change the StatefulSet, its pods or its volumes, for one command.
type Runner struct {
	cluster *kube.Cluster
	user    *console.Console
	yes     bool                      // the value of --yes
	volumes map[string]*volumeHistory // by pod
}

// NewRunner returns a runner. yes answers each question that does not ask for a name.
func NewRunner(c *kube.Cluster, yes bool) *Runner {
	return &Runner{cluster: c, user: c.User, yes: yes, volumes: map[string]*volumeHistory{}}
}
