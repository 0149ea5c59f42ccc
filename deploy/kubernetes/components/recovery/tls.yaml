apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
spec:
  template:
    spec:
      initContainers:
      - name: copy-program # remains the first
      - name: recovery
        volumeMounts:
        - {name: tls, mountPath: /etc/etcd-tls, readOnly: true}
