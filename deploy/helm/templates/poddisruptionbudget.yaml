{{- include "etcd.prepare" . }}
{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "etcd.metadata" (dict "root" .) | nindent 2 }}
spec:
  {{- if eq (int .Values.members) 1 }}
  # Evicting the only member is an outage, which Cluster Autoscaler would cause just to save a node.
  maxUnavailable: 0
  {{- else }}
  maxUnavailable: {{ .Values.podDisruptionBudget.maxUnavailable }}
  {{- end }}
  # A member that is not ready already counts as unavailable, so its node can be drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "etcd.selectorLabels" . | nindent 6 }}
{{- end }}
