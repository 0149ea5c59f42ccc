apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
  annotations: {etcdinit-backup-restore: newest} # components/exec checks for this annotation
spec:
  template:
    spec:
      initContainers:
      - name: etcdinit
        env:
        - name: ETCDINIT_RESTORE_SNAPSHOT
          valueFrom: {configMapKeyRef: {name: etcd-backup, key: location, optional: false}}
        - name: ETCDINIT_RESTORE_ALLOW_EMPTY
          valueFrom: {configMapKeyRef: {name: etcd-backup, key: allow-empty, optional: true}}
        envFrom:
        - secretRef: {name: etcd-backup, optional: true}
