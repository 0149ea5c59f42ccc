apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "etcd.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "etcd.labels" . | nindent 4 }}
data:
  domain: {{ include "etcd.domain" . }}
  members: {{ .Values.members | quote }}
  {{- with .Values.etcdinit.ifRunning }}
  if-running: {{ . | quote }}
  {{- end }}
  {{- with .Values.etcdinit.replaceAfter }}
  replace-after: {{ . | quote }}
  {{- end }}
  {{- with include "etcd.version" . }}
  etcd-version: {{ . | quote }}
  {{- end }}
  {{- with .Values.etcdinit.restoreSnapshot }}
  restore-snapshot: {{ . | quote }}
  {{- end }}
  etcd.yaml: |
    {{- include "etcd.config" . | nindent 4 }}
