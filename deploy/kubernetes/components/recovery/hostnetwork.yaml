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
        env:
        - name: ETCDINIT_SELF_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
