{{- if and .Values.enabled (not .Values.old) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
data:
  etcd-root-password: {{ b64enc "bitnami-root" }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-jwt-token
data:
  jwt-token.pem: {{ genPrivateKey "rsa" | b64enc }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}
automountServiceAccountToken: false
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
spec:
  minAvailable: 51%
  selector:
    matchLabels: {{- include "selector" . | nindent 6 }}
{{- end }}
