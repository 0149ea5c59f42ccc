{{- include "etcd.prepare" . }}
{{- if .Values.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- include "etcd.metadata" (dict "root" . "labels" .Values.podMonitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "etcd.selectorLabels" . | nindent 6 }}
  podMetricsEndpoints:
  - {port: metrics, path: /metrics, interval: {{ .Values.podMonitor.interval }}}
{{- end }}
