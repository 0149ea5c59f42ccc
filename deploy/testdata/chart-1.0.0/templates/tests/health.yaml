# helm test: every member of the cluster is healthy, asked through the clients' Service.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "etcd.fullname" . }}-test
  namespace: {{ .Release.Namespace }}
  # Not the members' labels: the Services must not find this pod.
  labels:
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- with .Values.podSecurityContext }}
  securityContext: {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
  - name: health
    image: {{ include "etcd.image" .Values.image | quote }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    command:
    - {{ dir .Values.image.command }}/etcdctl
    - --endpoints={{ include "etcd.scheme" . }}://{{ include "etcd.fullname" . }}-client.{{ .Release.Namespace }}.svc:2379
    {{- if .Values.tls.enabled }}
    - --cacert=/etc/etcd-tls/ca.crt
    - --cert=/etc/etcd-tls/tls.crt
    - --key=/etc/etcd-tls/tls.key
    {{- end }}
    - endpoint
    - health
    - --cluster
    securityContext: {{- include "etcd.containerSecurityContext" . | nindent 6 }}
    resources:
      requests: {cpu: 10m, memory: 32Mi}
      limits: {memory: 128Mi}
    {{- if .Values.tls.enabled }}
    volumeMounts:
    - {name: tls, mountPath: /etc/etcd-tls, readOnly: true}
  volumes:
  - name: tls
    secret:
      secretName: {{ include "etcd.tlsSecret" . }}
      defaultMode: 0440
    {{- end }}
