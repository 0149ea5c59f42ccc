apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
spec:
  template:
    spec:
      initContainers:
      - name: copy-program # listed so that it remains the first init container
      - name: recovery
        volumeMounts:
        - {name: tls, mountPath: /etc/etcd-tls, readOnly: true}
