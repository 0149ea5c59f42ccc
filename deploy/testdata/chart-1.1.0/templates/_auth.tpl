{{- define "etcd.passwordSecret" -}}
{{ .Values.auth.existingSecret | default (.Values.bitnami.enabled | not | ternary "" (include "etcd.fullname" .)) }}
{{- end -}}

{{- define "etcd.passwordKey" -}}
{{ .Values.auth.existingSecretPasswordKey | default (.Values.bitnami.enabled | not | ternary "password" "etcd-root-password") }}
{{- end -}}

{{- define "etcd.jwt" -}}
{{- if and .Values.auth.enabled .Values.auth.jwt.enabled }}true{{ end -}}
{{- end -}}

{{- /* The Secret with the signing key; empty if the chart generates the key. */ -}}
{{- define "etcd.givenJWTSecret" -}}
{{ .Values.auth.jwt.existingSecret | default (.Values.bitnami.enabled | not | ternary "" (printf "%s-jwt-token" (include "etcd.fullname" .))) }}
{{- end -}}

{{- define "etcd.jwtKey" -}}
{{ .Values.auth.jwt.existingSecretKey | default (.Values.bitnami.enabled | not | ternary "key.pem" "jwt-token.pem") }}
{{- end -}}

{{- define "etcd.jwtMethod" -}}
{{ .Values.auth.jwt.signMethod | default (include "etcd.givenJWTSecret" . | empty | ternary "ES256" "RS256") }}
{{- end -}}

{{- define "etcd.authEnv" -}}
{{- if .Values.auth.enabled -}}
- {name: ETCDINIT_USER, value: root}
- {name: ETCDINIT_PASSWORD_FILE, value: /etc/etcd-auth/password}
{{- end -}}
{{- end -}}

{{- define "etcd.passwordMount" -}}
{{- if .Values.auth.enabled -}}
- {name: root-password, mountPath: /etc/etcd-auth, readOnly: true}
{{- end -}}
{{- end -}}

{{- /* The volumes with which etcdinit connects to the cluster. */ -}}
{{- define "etcd.credentialVolumes" -}}
{{- if .Values.tls.enabled }}
- name: tls
  secret:
    secretName: {{ include "etcd.tlsSecret" . }}
    defaultMode: 0440
{{- end }}
{{- if .Values.auth.enabled }}
- name: root-password
  secret:
    secretName: {{ include "etcd.passwordSecret" . | quote }}
    defaultMode: 0440
    items:
    - {key: {{ include "etcd.passwordKey" . | quote }}, path: password}
{{- end }}
{{- end -}}
