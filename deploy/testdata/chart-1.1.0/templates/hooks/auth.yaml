{{- include "etcd.prepare" . }}
{{- if .Values.auth.enabled }}
{{- $args := list "auth" "enable" (printf "--timeout=%s" .Values.jobs.timeout) }}
{{ include "etcd.hook" (list . "auth" "post-install,post-upgrade") }}
    spec: {{- include "etcd.clientPod" (dict "root" . "name" "auth" "args" $args) | nindent 6 }}
{{- end }}
