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
        - {name: ETCDINIT_AGE_IDENTITY_FILE, value: /etc/etcd-backup-key/key.txt}
        volumeMounts:
        - {name: backup-key, mountPath: /etc/etcd-backup-key, readOnly: true}
