apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
spec:
  template:
    spec:
      containers:
      - name: etcd
        env:
        - name: ETCDINIT_RESTORE_SNAPSHOT
          valueFrom: {configMapKeyRef: {name: etcd-backup, key: location, optional: false}}
        - name: ETCDINIT_RESTORE_ALLOW_EMPTY
          valueFrom: {configMapKeyRef: {name: etcd-backup, key: allow-empty, optional: true}}
        envFrom:
        - secretRef: {name: etcd-backup, optional: true}
