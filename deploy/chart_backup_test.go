package deploy

import "testing"

func TestChartBackupTempVolume(t *testing.T) {
	t.Parallel()
	const volume = withS3 + ",backup.tempVolume.ephemeral.volumeClaimTemplate.spec.storageClassName=fast"
	all := mustTemplate(t, "etcd", "helm", "--set", volume)
	expect(t, podSpec(all["CronJob etcd/etcd-backup"]), map[string]string{
		"volumes/snapshot-check":             "{name: snapshot-check, ephemeral: {volumeClaimTemplate: {spec: {storageClassName: fast}}}}",
		"containers/backup/env/TMPDIR/value": "/tmp",
	})
	_, err := template(t, "etcd", "helm", "--set", volume+",backup.tempVolume.emptyDir.medium=Memory")
	refused(t, err, "tempVolume")
}
