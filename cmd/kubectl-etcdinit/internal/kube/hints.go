package kube

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
)

// CommandLine returns a command of this plugin that acts on the same StatefulSet and backups.
func (c *Cluster) CommandLine(words ...string) string {
	line := slices.Concat([]string{"etcdinit"}, words)
	if c.selection.CronJob != "" && slices.Contains([]string{"recover", "restore", "snapshot"}, words[0]) {
		line = append(line, "--cronjob", c.selection.CronJob)
	}
	if c.selection.StatefulSet != "" {
		line = append(line, "--statefulset", c.Set.Name)
	}
	return c.Kubectl(line...)
}

// Kubectl returns a command of kubectl for the same Kubernetes cluster and namespace.
func (c *Cluster) Kubectl(words ...string) string {
	line := []string{"kubectl"}
	for _, word := range words {
		line = append(line, console.ShellWord(word))
	}
	return strings.Join(append(line, c.kubeFlags...), " ")
}

// withoutPassword removes the credentials from a server's address.
func withoutPassword(server string) string {
	return regexp.MustCompile(`^(\w+://)?[^/]*@`).ReplaceAllString(server, "$1")
}
