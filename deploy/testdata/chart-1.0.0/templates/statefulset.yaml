{{- include "etcd.validate" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "etcd.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "etcd.labels" . | nindent 4 }}
spec:
  serviceName: {{ include "etcd.fullname" . }}
  replicas: {{ .Values.members }}
  # All pods must start at the same time: each member waits for the addresses of all others.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: {{ .Values.persistence.whenDeleted }}
    whenScaled: {{ .Values.persistence.whenScaled }}
  selector:
    matchLabels: {{- include "etcd.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "etcd.selectorLabels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        # A changed configuration restarts the members, one by one.
        checksum/config: {{ include "etcd.config" . | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      # Service links would set variables that begin with ETCD_, which etcd reads.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- if .Values.hostNetwork }}
      hostNetwork: true
      # Without this, the pod would ask the node's DNS server, which knows no Service.
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 6 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.podSecurityContext }}
      securityContext: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 6 }}
      {{- end }}
      {{- if .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{- toYaml .Values.topologySpreadConstraints | nindent 6 }}
      {{- else }}
      # Distributes the members over the zones, if there are several.
      topologySpreadConstraints:
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels: {{- include "etcd.selectorLabels" . | nindent 12 }}
      {{- end }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else if .Values.hostNetwork }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {{- include "etcd.selectorLabels" . | nindent 16 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "etcd.selectorLabels" . | nindent 18 }}
        {{- end }}
      {{- if .Values.etcdinit.exec }}
      initContainers: []
      {{- else }}
      initContainers:
      - name: etcdinit
        image: {{ include "etcd.image" .Values.etcdinit.image | quote }}
        imagePullPolicy: {{ .Values.etcdinit.image.pullPolicy }}
        args:
        - init
        - --config-file=/etc/etcd/etcd.yaml
        - --config-out=/run/etcd/etcd.yaml
        - --timeout={{ .Values.etcdinit.timeout }}
        - --report=/dev/termination-log
        env:
        - name: ETCDINIT_SIZE
          valueFrom: {configMapKeyRef: {name: {{ include "etcd.fullname" . }}, key: members}}
        {{- include "etcd.running" . | nindent 8 }}
        {{- with .Values.etcdinit.env }}{{ toYaml . | nindent 8 }}{{ end }}
        terminationMessagePolicy: FallbackToLogsOnError
        securityContext: {{- include "etcd.containerSecurityContext" . | nindent 10 }}
        resources: {{- toYaml .Values.etcdinit.resources | nindent 10 }}
        volumeMounts:
        - {name: config, mountPath: /etc/etcd, readOnly: true}
        - {name: resolved, mountPath: /run/etcd}
        - {name: data, mountPath: /var/lib/etcd}
        {{- if .Values.tls.enabled }}
        - {name: tls, mountPath: /etc/etcd-tls, readOnly: true}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- if include "etcd.promoted" . }}
      # Runs beside etcd: makes a member that has joined a voter when it has all data.
      - name: promote
        image: {{ include "etcd.image" .Values.etcdinit.image | quote }}
        imagePullPolicy: {{ .Values.etcdinit.image.pullPolicy }}
        restartPolicy: Always
        args: [promote, --stay, --config-file=/run/etcd/etcd.yaml]
        {{- with .Values.etcdinit.env }}
        env: {{- toYaml . | nindent 8 }}
        {{- end }}
        terminationMessagePolicy: FallbackToLogsOnError
        securityContext: {{- include "etcd.containerSecurityContext" . | nindent 10 }}
        resources: {{- toYaml .Values.etcdinit.resources | nindent 10 }}
        volumeMounts:
        - {name: resolved, mountPath: /run/etcd, readOnly: true}
        - {name: data, mountPath: /var/lib/etcd, readOnly: true}
        {{- if .Values.tls.enabled }}
        - {name: tls, mountPath: /etc/etcd-tls, readOnly: true}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- end }}
      {{- end }}
      containers:
      - name: etcd
        image: {{ include "etcd.image" .Values.image | quote }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        command:
        {{- if .Values.etcdinit.exec }}
        - {{ .Values.etcdinit.command }}
        - exec
        - --timeout={{ .Values.etcdinit.timeout }}
        - --report=/dev/termination-log
        - --
        - {{ .Values.image.command }}
        - --config-file=/etc/etcd/etcd.yaml
        {{- else }}
        - {{ .Values.image.command }}
        - --config-file=/run/etcd/etcd.yaml
        {{- end }}
        {{- if or .Values.tls.enabled .Values.etcdinit.exec }}
        env:
        {{- end }}
        {{- if .Values.etcdinit.exec }}
        - name: ETCDINIT_SIZE
          valueFrom: {configMapKeyRef: {name: {{ include "etcd.fullname" . }}, key: members}}
        {{- include "etcd.running" . | nindent 8 }}
        {{- with .Values.etcdinit.env }}{{ toYaml . | nindent 8 }}{{ end }}
        {{- end }}
        {{- if .Values.tls.enabled }}
        # For kubectl exec … -- etcdctl.
        - {name: ETCDCTL_ENDPOINTS, value: 'https://localhost:2379'}
        - {name: ETCDCTL_CACERT, value: /etc/etcd-tls/ca.crt}
        - {name: ETCDCTL_CERT, value: /etc/etcd-tls/tls.crt}
        - {name: ETCDCTL_KEY, value: /etc/etcd-tls/tls.key}
        {{- end }}
        ports:
        - {name: etcd-client{{ include "etcd.portSuffix" . }}, containerPort: 2379}
        - {name: etcd-server{{ include "etcd.portSuffix" . }}, containerPort: 2380}
        - {name: metrics, containerPort: 2381}
        # Opening a large database takes its time{{ if .Values.etcdinit.exec }}, and so does waiting for others{{ end }}.
        startupProbe:
          httpGet: {path: /livez, port: metrics}
          periodSeconds: 1
          timeoutSeconds: 5
          failureThreshold: {{ if .Values.etcdinit.exec }}3600{{ else }}300{{ end }}
        livenessProbe:
          httpGet: {path: /livez, port: metrics}
          periodSeconds: 10
          timeoutSeconds: 15
          failureThreshold: 8
        readinessProbe:
          httpGet: {path: /readyz, port: metrics}
          periodSeconds: 2
          timeoutSeconds: 5
        terminationMessagePolicy: FallbackToLogsOnError
        securityContext: {{- include "etcd.containerSecurityContext" . | nindent 10 }}
        resources: {{- toYaml .Values.resources | nindent 10 }}
        volumeMounts:
        {{- if .Values.etcdinit.exec }}
        - {name: config, mountPath: /etc/etcd, readOnly: true}
        {{- else }}
        - {name: resolved, mountPath: /run/etcd, readOnly: true}
        {{- end }}
        - {name: data, mountPath: /var/lib/etcd}
        {{- if .Values.tls.enabled }}
        - {name: tls, mountPath: /etc/etcd-tls, readOnly: true}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
      volumes:
      - name: config
        configMap:
          name: {{ include "etcd.fullname" . }}
          items:
          - {key: etcd.yaml, path: etcd.yaml}
      {{- if not .Values.etcdinit.exec }}
      - name: resolved
        emptyDir:
          sizeLimit: 1Mi
      {{- end }}
      {{- if .Values.tls.enabled }}
      - name: tls
        secret:
          secretName: {{ include "etcd.tlsSecret" . }}
          defaultMode: 0440
      {{- end }}
      {{- with .Values.extraVolumes }}{{ toYaml . | nindent 6 }}{{ end }}
  volumeClaimTemplates:
  - metadata:
      name: data
      labels: {{- include "etcd.selectorLabels" . | nindent 8 }}
    spec:
      accessModes: {{- toYaml .Values.persistence.accessModes | nindent 6 }}
      {{- with .Values.persistence.storageClass }}
      storageClassName: {{ if eq . "-" }}""{{ else }}{{ . }}{{ end }}
      {{- end }}
      resources:
        requests:
          storage: {{ .Values.persistence.size }}
