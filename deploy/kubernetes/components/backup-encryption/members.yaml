apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
  annotations: {etcdinit-backup-key: mounted} # components/exec checks for this annotation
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
      # The Secret is optional so that members can restart without it. Only a restore needs the key.
      - name: backup-key
        secret: {secretName: etcd-backup-key, defaultMode: 0440, optional: true}
