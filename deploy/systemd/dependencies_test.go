package systemd_test

import (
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
