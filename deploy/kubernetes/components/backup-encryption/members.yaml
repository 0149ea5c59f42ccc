apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
  annotations: {etcdinit-backup-key: mounted} # components/exec looks for it
spec:
  template:
    spec:
      initContainers:
      - name: etcdinit
        env:
        - {name: ETCDINIT_AGE_IDENTITY_FILE, value: /etc/etcd-backup-key/key.txt}
        volumeMounts:
        - {name: backup-key, mountPath: /etc/etcd-backup-key, readOnly: true}
      volumes:
      # Only a restore needs the key, so a missing Secret must not stop a restart.
      - name: backup-key
        secret: {secretName: etcd-backup-key, defaultMode: 0440, optional: true}
