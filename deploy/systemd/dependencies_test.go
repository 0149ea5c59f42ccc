package systemd_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// Since systemd 257, a request to start etcd.service cancels its RestartSec=.
func TestNoUnitStartsEtcd(t *testing.T) {
	for _, file := range glob(t, "*/*", "../hosts/*.conf", "../../docs/*.md", "../../docs/hosts/*.md") {
		unit := lines(t, file)
		for _, key := range []string{"BindsTo", "Requires", "Upholds", "Wants"} {
			assert.NotContains(t, values(unit, key), "etcd.service", "%s= in %s", key, file)
		}
	}
}

// Only StopPropagatedFrom= reacts to a failure of etcd, and only PartOf= works before systemd 249.
func TestPromotionStopsWithEtcd(t *testing.T) {
	for _, file := range []string{"promote/etcdinit-promote.service", "promote/etcdinit-promote-wait.service"} {
		unit := lines(t, file)
		assert.Contains(t, values(unit, "PartOf"), "etcd.service", file)
		assert.Contains(t, values(unit, "StopPropagatedFrom"), "etcd.service", file)
	}
}

// Before a restore, the runbook greps "systemctl cat etcd" to check that etcdinit will run. A comment that matches
// would pass that check after etcdinit was removed from the commands, and etcd would start empty.
func TestCommentsDoNotPassTheRestoreCheck(t *testing.T) {
	const check = `etcdinit (exec|init)|/run/etcdinit`
	assert.Contains(t, strings.Join(lines(t, "../../docs/recovery.md"), "\n"), "grep -qE '"+check+"'")
	for _, file := range glob(t, "*/etcd.service", "*/*.conf", "../hosts/autobase.conf", "../hosts/debian.conf", "../hosts/kubespray.conf") {
		for _, line := range lines(t, file) {
			assert.NotRegexp(t, `^#.*(`+check+`)`, line, file)
		}
	}
}
