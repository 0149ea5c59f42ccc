apiVersion: batch/v1
kind: CronJob
metadata:
  name: etcd-backup
spec:
  jobTemplate:
    spec:
      template:
        spec:
          containers:
          - name: save
            env:
            - name: ETCDINIT_AGE_RECIPIENT
              valueFrom: {configMapKeyRef: {name: etcd-backup, key: age-recipient}}
            # With the private key available, the Job detects a wrong recipient before it prunes snapshots that
            # can still be decrypted.
            - {name: ETCDINIT_AGE_IDENTITY_FILE, value: /etc/etcd-backup-key/key.txt}
            volumeMounts:
            - {name: backup-key, mountPath: /etc/etcd-backup-key, readOnly: true}
          volumes:
          - name: backup-key
            secret: {secretName: etcd-backup-key, defaultMode: 0440, optional: true}
