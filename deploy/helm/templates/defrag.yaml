{{- include "etcd.prepare" . }}
{{- $defrag := .Values.defrag }}
{{- if $defrag.enabled }}
{{- $args := list "defrag" }}
{{- with $defrag.minFree }}{{ $args = append $args (printf "--min-free=%s" .) }}{{ end }}
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "etcd.metadata" (dict "root" . "name" (include "etcd.jobName" (list . "defrag"))) | nindent 2 }}
spec:
  schedule: {{ $defrag.schedule | quote }}
  {{- with $defrag.timeZone }}
  timeZone: {{ . | quote }}
  {{- end }}
  suspend: {{ $defrag.suspend | default false }}
  concurrencyPolicy: Forbid
  # Skips a run that is more than an hour late. Kubernetes could otherwise start it at any time of day.
  startingDeadlineSeconds: 3600
  jobTemplate:
    spec:
      # etcdinit already waits for the cluster. A retry could block a member again, at a busier time.
      backoffLimit: 0
      activeDeadlineSeconds: {{ int $defrag.deadlineSeconds }}
      template:
        metadata: {{- include "etcd.jobPodMetadata" (list . "defrag") | nindent 10 }}
        spec: {{- include "etcd.clientPod" (dict "root" . "name" "defrag" "args" $args) | nindent 10 }}
{{- end }}
