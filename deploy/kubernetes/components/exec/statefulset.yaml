apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
  annotations: {etcdinit-exec: one-container} # for components/hostnetwork
spec:
  template:
    spec:
      initContainers:
      - {$patch: delete, name: etcdinit}
      - {$patch: delete, name: promote}
      containers:
      - name: etcd
        command:
        - /usr/local/bin/etcdinit
        - exec
        - --timeout=0
        - --report=/dev/termination-log
        - --
        - /usr/local/bin/etcd
        - --config-file=/etc/etcd/etcd.yaml
        env:
        - name: ETCDINIT_SIZE
          valueFrom: {configMapKeyRef: {name: etcd, key: members}}
        # What an empty member does if its cluster already runs, and the snapshot for a new
        # cluster.
        - name: ETCDINIT_IF_RUNNING
          valueFrom: {configMapKeyRef: {name: etcd, key: if-running, optional: true}}
        - name: ETCDINIT_REPLACE_AFTER
          valueFrom: {configMapKeyRef: {name: etcd, key: replace-after, optional: true}}
        - name: ETCDINIT_RESTORE_SNAPSHOT
          valueFrom: {configMapKeyRef: {name: etcd, key: restore-snapshot, optional: true}}
        # A member that waits for others is restarted after an hour, which does no harm.
        startupProbe:
          failureThreshold: 3600
        volumeMounts:
        - {name: config, mountPath: /etc/etcd, readOnly: true}
        - {$patch: delete, mountPath: /run/etcd}
      volumes:
      - {$patch: delete, name: resolved}
