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
        env:
        - name: ETCDINIT_SELF_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
