{{- include "etcd.prepare" . }}
{{- $backup := .Values.backup }}
{{- if $backup.enabled }}
{{- $args := list "snapshot" "save" (include "etcd.backupLocation" .) "--require-restorable" }}
{{- with $backup.keep }}{{ $args = append $args (printf "--keep=%d" (int .)) }}{{ end }}
{{- with $backup.keepFor }}{{ $args = append $args (printf "--keep-for=%s" .) }}{{ end }}
{{- with $backup.compress }}{{ $args = append $args (printf "--compress=%s" .) }}{{ end }}
{{- range $backup.encryption.recipients }}{{ $args = append $args (printf "--age-recipient=%s" .) }}{{ end }}
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "etcd.metadata" (dict "root" . "name" (include "etcd.cronJobName" .)) | nindent 2 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  {{- with $backup.timeZone }}
  timeZone: {{ . | quote }}
  {{- end }}
  suspend: {{ $backup.suspend | default false }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      # Exit status 40 requires manual intervention. Each retry would save a new snapshot and prune an older one.
      podFailurePolicy:
        rules:
        - action: FailJob
          onExitCodes: {operator: In, values: [40]}
      # A Job that hangs would block all later ones.
      activeDeadlineSeconds: {{ int $backup.deadlineSeconds }}
      template:
        metadata: {{- include "etcd.jobPodMetadata" (list . "backup") | nindent 10 }}
        spec: {{- include "etcd.clientPod" (dict "root" . "name" "backup" "args" $args) | nindent 10 }}
{{- end }}
