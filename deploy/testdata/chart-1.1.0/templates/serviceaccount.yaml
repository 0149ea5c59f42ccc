{{- include "etcd.prepare" . }}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
{{- $metadata := dict "root" . "name" (include "etcd.serviceAccountName" .) "annotations" .Values.serviceAccount.annotations }}
metadata: {{- include "etcd.metadata" $metadata | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
