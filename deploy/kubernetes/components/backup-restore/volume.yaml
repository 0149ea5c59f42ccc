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
        volumeMounts: *mounts # for the component exec; etcd itself does not read it
      volumes:
      - name: backup
        persistentVolumeClaim: {claimName: etcd-backup}
