package repotest

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// A machine without the links to its metrics raises none of etcdinit's alerts, and nothing reports that.
func TestStepsForANewMachineLeadToTheAlerts(t *testing.T) {
	enterRoot(t)
	const alerts, fromHosts = "install-systemd.md#alerts", "../install-systemd.md#alerts"
	const fromDeploy = "../../docs/install-systemd.md#alerts"
	for procedure, path := range map[string][]string{
		"docs/operations.md#add-members":                        {alerts},
		"docs/operations.md#replace-a-member":                   {alerts},
		"docs/operations.md#move-the-cluster":                   {"#add-members", alerts},
		"docs/recovery.md#restore-on-new-machines":              {alerts},
		"docs/recovery-kubeadm.md#restore-on-new-nodes":         {alerts},
		"docs/hosts/README.md#add-and-remove-members":           {fromHosts},
		"docs/hosts/README.md#create-a-cluster-or-add-a-member": {"#add-and-remove-members", fromHosts},
		"docs/hosts/README.md#recover-a-control-plane":          {"#add-and-remove-members", fromHosts},
		"docs/hosts/kubeadm.md#add-a-node":                      {fromHosts},
		"deploy/systemd/README.md#on-many-machines":             {fromDeploy},
		"deploy/systemd/README.md#images-and-instance-groups":   {"#on-many-machines", fromDeploy},
	} {
		t.Run(procedure, func(t *testing.T) {
			section := pagetest.ReadSection(t, procedure)
			for _, link := range path {
				section = section.Follow(link)
			}
			assert.Contains(t, section.Block("metrics"), "snapshot.prom")
		})
	}
}
