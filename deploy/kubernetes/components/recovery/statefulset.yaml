apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
spec:
  template:
    spec:
      initContainers:
      # Copy etcdinit to a shared volume, because the recovery runs etcdinit and etcd in the same container.
      - name: copy-program
        image: ghcr.io/etcdinit/etcdinit:v1.24.0
        imagePullPolicy: IfNotPresent
        args: [copy-self, /recovery/etcdinit]
        terminationMessagePolicy: FallbackToLogsOnError
        securityContext: &restricted
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        resources:
          requests: {cpu: 10m, memory: 32Mi}
          limits: {memory: 128Mi}
        volumeMounts:
        - {name: recovery, mountPath: /recovery}
      - name: recovery
        image: replaced
        imagePullPolicy: IfNotPresent
        command:
        - /recovery/etcdinit
        - rescue
        - --rebirth
        - --if-needed
        - --config-file=/etc/etcd/etcd.yaml
        - --etcd=/usr/local/bin/etcd
        - --timeout=1m
        env:
        - name: ETCDINIT_SIZE
          valueFrom: {configMapKeyRef: {name: etcd, key: members}}
        - name: ETCDINIT_OLD_CLUSTER
          valueFrom: {configMapKeyRef: {name: etcd, key: old-cluster, optional: true}}
        - name: ETCDINIT_AT_LEAST
          valueFrom: {configMapKeyRef: {name: etcd, key: at-least, optional: true}}
        # With S3 backups, the recovery stops if a snapshot has writes that the surviving volumes lack.
        - name: SNAPSHOT_LOCATION
          valueFrom: {configMapKeyRef: {name: etcd-backup, key: location, optional: true}}
        envFrom:
        - secretRef: {name: etcd-backup, optional: true}
        terminationMessagePolicy: FallbackToLogsOnError
        securityContext: *restricted
        volumeMounts:
        - {name: recovery, mountPath: /recovery, readOnly: true}
        - {name: config, mountPath: /etc/etcd, readOnly: true}
        - {name: data, mountPath: /var/lib/etcd}
      volumes:
      - {name: recovery, emptyDir: {}}
