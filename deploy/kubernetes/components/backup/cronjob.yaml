apiVersion: batch/v1
kind: CronJob
metadata:
  name: etcd-backup
  # Not the members' name: their Services and their disruption budget must not select these pods.
  labels: &labels
    app.kubernetes.io/name: etcd-backup
    app.kubernetes.io/instance: etcd
spec:
  schedule: 0 * * * *
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # Status 40 needs an operator. Each retry would save again, and prune an older snapshot.
      podFailurePolicy:
        rules:
        - action: FailJob
          onExitCodes: {operator: In, values: [40]}
      # A job that cannot start must not block the next one.
      activeDeadlineSeconds: 3000
      template:
        metadata:
          labels: *labels
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile:
              type: RuntimeDefault
          containers:
          - name: save
            image: ghcr.io/etcdinit/etcdinit
            imagePullPolicy: IfNotPresent
            args:
            - snapshot
            - save
            - $(LOCATION)
            - --config-file=/etc/etcd/etcd.yaml
            - --require-restorable
            env:
            - name: LOCATION
              valueFrom: {configMapKeyRef: {name: etcd-backup, key: location}}
            - name: ETCDINIT_KEEP
              valueFrom: {configMapKeyRef: {name: etcd-backup, key: keep, optional: true}}
            - name: ETCDINIT_KEEP_FOR
              valueFrom: {configMapKeyRef: {name: etcd-backup, key: keep-for, optional: true}}
            - name: ETCDINIT_COMPRESS
              valueFrom: {configMapKeyRef: {name: etcd-backup, key: compress, optional: true}}
            - name: ETCDINIT_SIZE
              valueFrom: {configMapKeyRef: {name: etcd, key: members}}
            envFrom:
            - secretRef: {name: etcd-backup, optional: true}
            terminationMessagePolicy: FallbackToLogsOnError
            securityContext:
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities:
                drop: [ALL]
            resources:
              requests: {cpu: 10m, memory: 32Mi}
              limits: {memory: 128Mi}
            volumeMounts:
            - {name: config, mountPath: /etc/etcd, readOnly: true}
            - {name: tls, mountPath: /etc/etcd-tls, readOnly: true}
            - {name: snapshot-check, mountPath: /tmp}
          volumes:
          # With S3, compression or encryption, the check of the database needs a temporary copy.
          - {name: snapshot-check, emptyDir: {}}
          - name: config
            configMap:
              name: etcd
              items:
              - {key: etcd.yaml, path: etcd.yaml}
          # The Secret exists only with components/tls.
          - name: tls
            secret: {secretName: etcd-tls, defaultMode: 0440, optional: true}
