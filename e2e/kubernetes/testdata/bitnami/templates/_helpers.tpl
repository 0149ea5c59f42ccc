{{- define "selector" -}}
app.kubernetes.io/name: etcd
app.kubernetes.io/instance: {{ .Release.Name }}
{{- if not .Values.old }}
app.kubernetes.io/component: etcd
{{- end }}
{{- end -}}
