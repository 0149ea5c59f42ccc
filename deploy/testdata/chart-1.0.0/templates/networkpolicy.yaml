{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "etcd.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "etcd.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "etcd.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
  # Members, even before they are ready: etcdinit needs the peer port.
  - from:
    - podSelector:
        matchLabels: {{- include "etcd.selectorLabels" . | nindent 10 }}
    ports:
    - {port: 2379}
    - {port: 2380}
  - ports:
    - {port: 2379}
    {{- with .Values.networkPolicy.clients }}
    from: {{- toYaml . | nindent 4 }}
    - podSelector: # of helm test
        matchLabels:
          app.kubernetes.io/component: test
    {{- end }}
  - ports:
    - {port: 2381}
    {{- with .Values.networkPolicy.metrics }}
    from: {{- toYaml . | nindent 4 }}
    {{- end }}
  egress:
  - to:
    - podSelector:
        matchLabels: {{- include "etcd.selectorLabels" . | nindent 10 }}
    ports:
    - {port: 2379}
    - {port: 2380}
  - ports:
    - {port: 53, protocol: UDP}
    - {port: 53, protocol: TCP}
    - {port: 5353, protocol: UDP} # where OpenShift's DNS pods listen
    - {port: 5353, protocol: TCP}
{{- end }}
