apiVersion: batch/v1
kind: CronJob
metadata:
  name: etcd-defrag
  # Use a different label from the etcd pods, so that their Services and PodDisruptionBudget do not select this
  # Job's pods.
  labels: &labels
    app.kubernetes.io/name: etcd-defrag
    app.kubernetes.io/instance: etcd
spec:
  schedule: 40 3 * * *
  concurrencyPolicy: Forbid
  # Skip a run that is more than an hour late. Kubernetes could otherwise start it at any time of day.
  startingDeadlineSeconds: 3600
  jobTemplate:
    spec:
      # Do not retry. etcdinit already waits for the cluster, and a retry could block a member again at a busier
      # time.
      backoffLimit: 0
      # Stop a Job that is stuck, so that it does not block the next one.
      activeDeadlineSeconds: 7200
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
          - name: defrag
            image: ghcr.io/etcdinit/etcdinit
            imagePullPolicy: IfNotPresent
            args: [defrag, --config-file=/etc/etcd/etcd.yaml]
            env:
            - name: ETCDINIT_SIZE
              valueFrom: {configMapKeyRef: {name: etcd, key: members}}
            envFrom:
            - secretRef: {name: etcd-defrag, optional: true}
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
          volumes:
          - name: config
            configMap:
              name: etcd
              items:
              - {key: etcd.yaml, path: etcd.yaml}
          # The Secret is optional, because it exists only if you use components/tls.
          - name: tls
            secret: {secretName: etcd-tls, defaultMode: 0440, optional: true}
