{{- include "etcd.prepare" . }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "etcd.metadata" (dict "root" .) | nindent 2 }}
spec:
  secretName: {{ include "etcd.tlsSecret" . }}
  issuerRef: {{- toYaml .Values.tls.issuerRef | nindent 4 }}
  usages: [digital signature, key encipherment, server auth, client auth]
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Always
  # Lists each pod's name, because a wildcard alone works only with reverse DNS lookups.
  dnsNames:
  - {{ include "etcd.clientService" . }}.{{ .Release.Namespace }}.svc
  - {{ include "etcd.clientService" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
  {{- range until (int (max 5 .Values.members)) }}
  - {{ include "etcd.fullname" $ }}-{{ . }}.{{ include "etcd.domain" $ }}
  {{- end }}
  - localhost
  ipAddresses:
  - 127.0.0.1
{{- end }}
