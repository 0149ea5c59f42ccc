{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "etcd.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "etcd.labels" . | nindent 4 }}
spec:
  secretName: {{ include "etcd.tlsSecret" . }}
  issuerRef: {{- toYaml .Values.tls.issuerRef | nindent 4 }}
  usages: [digital signature, key encipherment, server auth, client auth]
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Always
  # A wildcard alone works only with reverse lookups.
  dnsNames:
  - {{ include "etcd.fullname" . }}-client.{{ .Release.Namespace }}.svc
  - {{ include "etcd.fullname" . }}-client.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
  {{- range until (int (max 5 .Values.members)) }}
  - {{ include "etcd.fullname" $ }}-{{ . }}.{{ include "etcd.domain" $ }}
  {{- end }}
  - localhost
  ipAddresses:
  - 127.0.0.1
{{- end }}
