apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
spec:
  template:
    spec:
      initContainers:
      - name: etcdinit
        volumeMounts: &mounts
        - {name: backup, mountPath: /backup, readOnly: true}
      containers:
      - name: etcd
        volumeMounts: *mounts # used with components/exec; etcd does not read this volume
      volumes:
      - name: backup
        persistentVolumeClaim: {claimName: etcd-backup}
