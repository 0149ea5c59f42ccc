{{- /* The labels of a pod that is no member: (list ROOT COMPONENT). The Services must not select it. */ -}}
{{- define "etcd.jobPodMetadata" -}}
{{- $root := first . -}}
{{- $own := dict "app.kubernetes.io/component" (last .) "etcdinit-client-of" (include "etcd.fullname" $root) -}}
{{- $labels := include "etcd.merged" (list $own $root.Values.jobs.podLabels $root.Values.commonLabels) | fromYaml -}}
labels: {{- omit $labels "app.kubernetes.io/instance" | toYaml | nindent 2 }}
{{- with include "etcd.merged" (list $root.Values.jobs.podAnnotations $root.Values.commonAnnotations) }}
annotations: {{- . | nindent 2 }}
{{- end }}
{{- end -}}

{{- /* The container of a Job, without arguments and variables: (list ROOT NAME). */ -}}
{{- define "etcd.jobContainer" -}}
{{- $root := first . -}}
{{- $image := $root.Values.etcdinit.exec | not | ternary $root.Values.etcdinit.image $root.Values.image -}}
name: {{ last . }}
image: {{ include "etcd.image" (list $root $image) | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
{{- if $root.Values.etcdinit.exec }}
command: [{{ $root.Values.etcdinit.command | quote }}]
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{- include "etcd.containerSecurityContext" $root | nindent 2 }}
resources: {{- toYaml $root.Values.etcdinit.resources | nindent 2 }}
{{- end -}}

{{- /*
A pod in which etcdinit is a client of the cluster: (dict "root" ROOT "name" NAME "args" LIST).
With "early", it starts even if its Secrets do not exist yet. With "retries", the caller sets the restart policy.
It connects to the members by name, because the clients' Service has no endpoints without a quorum.
Only the CronJobs use the service account, which may not exist yet when a hook runs. They always name an account,
even the default one, so that a rollback replaces the name of an account that it deletes.
*/ -}}
{{- define "etcd.clientPod" -}}
{{- $root := .root -}}
{{- $values := $root.Values -}}
{{- $backup := eq .name "backup" -}}
{{- $identity := and $backup $values.backup.encryption.existingSecret -}}
{{- $ownTempDir := false -}}
{{- range $values.etcdinit.env }}{{ if eq .name "TMPDIR" }}{{ $ownTempDir = true }}{{ end }}{{ end -}}
{{- $endpoints := list -}}
{{- range until (int $values.members) -}}
{{- $endpoints = append $endpoints (printf "%s://%s-%d.%s:2379" (include "etcd.scheme" $root) (include "etcd.fullname" $root) . (include "etcd.domain" $root)) -}}
{{- end -}}
{{- /* etcdinit.env may name files on these. Other kinds of volume may be bound to a member's node. */ -}}
{{- $files := dict -}}
{{- range $values.extraVolumes -}}
{{- if or .secret .configMap .projected }}{{ $_ := set $files .name . }}{{ end -}}
{{- end -}}
{{- if not .retries }}restartPolicy: Never{{ end }}
{{ include "etcd.podSettings" $root }}
{{- if or $backup (eq .name "defrag") }}
serviceAccountName: {{ include "etcd.serviceAccountName" $root | default "default" | quote }}
{{- end }}
containers:
- {{ include "etcd.jobContainer" (list $root .name) | indent 2 | trim }}
  args:
  {{- range .args }}
  - {{ replace "$" "$$" . | quote }}
  {{- end }}
  env:
  - {name: ETCDINIT_ENDPOINTS, value: {{ join "," $endpoints | quote -}} }
  {{- if $values.tls.enabled }}
  - {name: ETCDINIT_CACERT, value: /etc/etcd-tls/ca.crt}
  - {name: ETCDINIT_CERT, value: /etc/etcd-tls/tls.crt}
  - {name: ETCDINIT_KEY, value: /etc/etcd-tls/tls.key}
  {{- end }}
  {{- if and (eq .name "defrag") $values.defrag.compact }}
  {{- /* The flag --compact would also let the Job work on a full cluster that lacks a voter. */}}
  - {name: ETCDINIT_COMPACT, value: "true"}
  {{- end }}
  {{- include "etcd.authEnv" $root | nindent 2 }}
  {{- if $backup }}{{ include "etcd.s3Env" $root | nindent 2 }}{{ end }}
  {{- /* Otherwise a writable /var/tmp would take the place of the chosen volume. */}}
  {{- if and $backup $values.backup.tempVolume (not $ownTempDir) }}
  - {name: TMPDIR, value: /tmp}
  {{- end }}
  {{- if $identity }}{{ include "etcd.identityEnv" $root | nindent 2 }}{{ end }}
  {{- range $values.etcdinit.env }}
  {{- if not (has .name (list "ETCDINIT_DISCOVERY" "ETCDINIT_SIZE" "ETCDINIT_METRICS_FILE")) }}{{ list . | toYaml | nindent 2 }}{{ end }}
  {{- end }}
  {{- if $backup }}{{ include "etcd.s3EnvFrom" $root | nindent 2 }}{{ end }}
  volumeMounts:
  {{- if $values.tls.enabled }}
  - {name: tls, mountPath: /etc/etcd-tls, readOnly: true}
  {{- end }}
  {{- include "etcd.passwordMount" $root | nindent 2 }}
  {{- if $backup }}
  - {name: snapshot-check, mountPath: /tmp}
  {{- end }}
  {{- if and $backup $values.backup.existingClaim }}
  - {name: backup, mountPath: /backup}
  {{- end }}
  {{- if $identity }}{{ include "etcd.identityMount" $root | nindent 2 }}{{ end }}
  {{- range $values.extraVolumeMounts }}
  {{- if hasKey $files .name }}{{ list . | toYaml | nindent 2 }}{{ end }}
  {{- end }}
volumes:
{{- $credentials := include "etcd.credentialVolumes" $root }}
{{- .early | empty | ternary $credentials (replace "  secret:\n" "  secret:\n    optional: true\n" $credentials) }}
{{- if $backup }}
- name: snapshot-check
  {{- $values.backup.tempVolume | default (dict "emptyDir" dict) | toYaml | nindent 2 }}
{{- end }}
{{- if and $backup $values.backup.existingClaim }}
- name: backup
  persistentVolumeClaim: {claimName: {{ $values.backup.existingClaim | quote -}} }
{{- end }}
{{- if $identity }}{{ include "etcd.identityVolume" $root | nindent 0 }}{{ end }}
{{- range $files }}{{ list . | toYaml | nindent 0 }}{{ end }}
{{- end -}}

{{- /* A hook up to its pod's spec: (list ROOT NAME EVENTS). A failed one stays, for its log. */ -}}
{{- define "etcd.hook" -}}
{{- $root := first . -}}
{{- $annotations := dict "helm.sh/hook" (last .) "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" -}}
apiVersion: batch/v1
kind: Job
metadata: {{- include "etcd.metadata" (dict "root" $root "name" (include "etcd.jobName" (initial .)) "annotations" $annotations) | nindent 2 }}
spec:
  # etcdinit retries internally. A second pod could run after Helm has given up.
  backoffLimit: 0
  template:
    metadata: {{- include "etcd.jobPodMetadata" (initial .) | nindent 6 }}
{{- end -}}
