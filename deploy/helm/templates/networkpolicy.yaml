{{- include "etcd.prepare" . }}
{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "etcd.metadata" (dict "root" .) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "etcd.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
  # Traffic between members, including unready ones, because etcdinit uses the peer port.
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
    - podSelector: # the pods of the Jobs and of helm test
        matchLabels:
          etcdinit-client-of: {{ include "etcd.fullname" $ | quote }}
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
  {{- with .Values.networkPolicy.extraEgress }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}
