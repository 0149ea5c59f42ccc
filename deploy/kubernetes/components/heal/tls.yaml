apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
spec:
  template:
    spec:
      initContainers:
      - name: etcdinit # listed so that it remains the first init container
      - name: promote
        volumeMounts:
        - {name: tls, mountPath: /etc/etcd-tls, readOnly: true}
