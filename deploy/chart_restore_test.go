package deploy

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// restoreRequest is for --set-string. Its cluster ID looks like a number.
const restoreRequest = "restoreInPlace.snapshot=/restore/a.db,restoreInPlace.cluster=12e4,restoreInPlace.requestedAt=2026-05-01T10:00:00Z"

func TestChartPassesTheRestoreRequest(t *testing.T) {
	t.Parallel()
	for container, set := range map[string]string{
		"initContainers/etcdinit": "etcdinit.exec=false",
		"containers/etcd":         "etcdinit.exec=true,image.repository=etcdinit-etcd",
	} {
		all := chart(t, "--set-string", restoreRequest, "--set", set+",backup.encryption.existingSecret=key")
		expect(t, at(podSpec(all["StatefulSet etcd/etcd"]), container+"/env"), map[string]string{
			"ETCDINIT_RESTORE_IN_PLACE_SNAPSHOT/value":     "/restore/a.db",
			"ETCDINIT_RESTORE_IN_PLACE_CLUSTER/value":      `"12e4"`,
			"ETCDINIT_RESTORE_IN_PLACE_REQUESTED_AT/value": `"2026-05-01T10:00:00Z"`,
			"ETCDINIT_AGE_IDENTITY_FILE/value":             "/etc/etcd-backup-key/key.txt",
		})
	}
}

func TestChartRestartsAPodForEachRestoreRequest(t *testing.T) {
	t.Parallel()
	first := chart(t, "--set-string", restoreRequest)["StatefulSet etcd/etcd"]
	for _, change := range []string{"snapshot=/restore/b.db", "cluster=b2", "requestedAt=2026-05-01T10:00:01Z"} {
		second := chart(t, "--set-string", restoreRequest+",restoreInPlace."+change)["StatefulSet etcd/etcd"]
		assert.NotEqual(t, podTemplate(first), podTemplate(second), change)
	}
}

func TestChartForgetsARemovedRestoreRequest(t *testing.T) {
	t.Parallel()
	assert.Equal(t, chart(t), chart(t, "--set-string", restoreRequest+",restoreInPlace.snapshot="))
}

func TestChartChecksTheRestoreRequest(t *testing.T) {
	t.Parallel()
	const backups = "backup.enabled=true,backup.existingClaim=backups"
	for _, tt := range []struct{ change, values, want string }{
		{"snapshot=/backup/etcd/", "", "one snapshot"},
		{"snapshot=LOCATION/NAME", "", "one snapshot"},
		{"cluster=", "", "restoreInPlace.cluster"},
		{"cluster=CLUSTER-ID", "", "restoreInPlace.cluster"},
		{"requestedAt=", "", "the time of your request"},
		{"requestedAt=now", "", "the time of your request"},
		{"requestedAt=2026-05-01T12:00:00+02:00", "", ""},
		{"snapshot=/backup/etcd/a.db", backups, "needs backup.restore=true"},
		{"snapshot=/backup/etcd/a.db", backups + ",backup.restore=true", ""},
		{"snapshot=s3://b/p/a.db", withS3, ""},
		{"snapshot=https://backup.example.org/a.db", backups, ""},
		{"cluster=a1", "updateStrategy.rollingUpdate.partition=1", "partition=0"},
	} {
		_, err := template(t, "etcd", "helm", "--set-string", restoreRequest+",restoreInPlace."+tt.change, "--set", tt.values)
		refused(t, err, tt.want)
	}
}

// The value restarts no pod, and gives the members no private key that they would otherwise lack.
func TestChartPassesManualRestoreOnlyInItsConfigMap(t *testing.T) {
	t.Parallel()
	const backups = "backup.enabled=true,backup.existingClaim=backups,backup.encryption.existingSecret=key," + withEncryption
	for _, values := range []string{backups, backups + ",backup.restore=true"} {
		without := chart(t, "--set", values)
		with := chart(t, "--set", values+",etcdinit.restoreSnapshot=manual://")
		assert.Equal(t, "manual://", at(with["ConfigMap etcd/etcd"], "data/restore-snapshot"), values)
		assert.Equal(t, without["StatefulSet etcd/etcd"], with["StatefulSet etcd/etcd"], values)
	}
}
