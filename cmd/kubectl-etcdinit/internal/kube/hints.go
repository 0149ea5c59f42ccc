package kube

import (
	"regexp"
	"slices"
	"strings"

	"k8s.io/cli-runtime/pkg/genericclioptions"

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

// RolloutCommand returns a command that waits until the StatefulSet's rollout has finished.
func (c *Cluster) RolloutCommand() string {
	return c.Kubectl("rollout", "status", "statefulset/"+c.Set.Name)
}

// Kubectl returns a command of kubectl for the same Kubernetes cluster and namespace.
func (c *Cluster) Kubectl(words ...string) string {
	line := []string{"kubectl"}
	for _, word := range words {
		line = append(line, console.ShellWord(word))
	}
	return strings.Join(append(line, c.kubeFlags...), " ")
}

// hintFlags returns the flags that make a suggested command act on the same cluster as the same user. It leaves out secrets.
func hintFlags(flags *genericclioptions.ConfigFlags, namespace string) (words []string) {
	add := func(name string, values ...string) {
		for _, value := range values {
			if value != "" {
				words = append(words, name, console.ShellWord(value))
			}
		}
	}
	add("-n", namespace)
	add("--context", *flags.Context)
	add("--cluster", *flags.ClusterName)
	add("--server", withoutPassword(*flags.APIServer))
	add("--tls-server-name", *flags.TLSServerName)
	add("--certificate-authority", *flags.CAFile)
	add("--user", *flags.AuthInfoName)
	add("--client-certificate", *flags.CertFile)
	add("--client-key", *flags.KeyFile)
	add("--as", *flags.Impersonate)
	add("--as-uid", *flags.ImpersonateUID)
	add("--as-group", *flags.ImpersonateGroup...)
	add("--as-user-extra", *flags.ImpersonateUserExtra...)
	add("--kubeconfig", *flags.KubeConfig)
	return words
}

// withoutPassword removes the credentials from a server's address.
func withoutPassword(server string) string {
	return regexp.MustCompile(`^(\w+://)?[^/]*@`).ReplaceAllString(server, "$1")
}
