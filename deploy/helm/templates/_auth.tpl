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

{{- /* Turns authentication on in a cluster that has started empty. Until then, its probe keeps the pod out of the clients' Service. */ -}}
{{- define "etcd.authContainer" -}}
{{- $program := .Values.etcdinit.exec | not | ternary "/etcdinit" .Values.etcdinit.command -}}
- {{ include "etcd.jobContainer" (list . "auth-bootstrap") | indent 2 | trim }}
  args: [auth, bootstrap, --stay, --config-file=/etc/etcd/etcd.yaml]
  env:
  {{- include "etcd.authEnv" . | nindent 2 }}
  {{- with .Values.etcdinit.env }}{{ toYaml . | nindent 2 }}{{ end }}
  startupProbe:
    exec:
      command: [{{ $program | quote }}, auth, bootstrap, --check, --config-file=/etc/etcd/etcd.yaml]
    periodSeconds: 2
    timeoutSeconds: 10
    failureThreshold: 1800
  volumeMounts:
  {{- include "etcd.passwordMount" . | nindent 2 }}
  {{- include "etcd.memberMounts" . | nindent 2 }}
{{- end -}}
