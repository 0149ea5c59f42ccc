{{- /*
The request to restore in place. Its values are in the pod template, not in the ConfigMap, so that each changed
request restarts the last pod. That pod checks the snapshot while the others serve. With a partition above 0,
deleted pods would return without the request.

The chart never looks up the cluster's ID, and never computes the time. The next upgrade would otherwise request
a restore over the new cluster.
*/ -}}
{{- define "etcd.restoreInPlaceEnv" -}}
{{- $request := .Values.restoreInPlace -}}
- {name: ETCDINIT_RESTORE_IN_PLACE_SNAPSHOT, value: {{ replace "$" "$$" $request.snapshot | quote -}} }
- {name: ETCDINIT_RESTORE_IN_PLACE_CLUSTER, value: {{ quote $request.cluster -}} }
- {name: ETCDINIT_RESTORE_IN_PLACE_REQUESTED_AT, value: {{ quote $request.requestedAt -}} }
{{- end -}}

{{- define "etcd.validateRestoreInPlace" -}}
{{- $request := .Values.restoreInPlace -}}
{{- if not (regexMatch "^(/|(s3|file|https?)://).*[^/]$" $request.snapshot) -}}{{/* Not shown: a URL may contain a password. */}}
{{- fail "restoreInPlace.snapshot must be the full path or URL of one snapshot" -}}
{{- end -}}
{{- include "etcd.form" (list "restoreInPlace.cluster" (default "" $request.cluster) "[0-9a-fA-F]{1,16}" "the ID of the cluster whose data is discarded, in hexadecimal") -}}
{{- $time := "[0-9]{4}(-[0-9]{2}){2}T[0-9]{2}(:[0-9]{2}){2}([.][0-9]+)?(Z|[-+][0-9]{2}:[0-9]{2})" -}}
{{- include "etcd.form" (list "restoreInPlace.requestedAt" (default "" $request.requestedAt) $time "the time of your request, as a fixed value (paste the output of date -u +%FT%TZ)") -}}
{{- $backups := printf "%s/" (include "etcd.backupLocation" . | trimSuffix "/") -}}
{{- if and .Values.backup.existingClaim (not .Values.backup.restore) (hasPrefix $backups $request.snapshot) -}}
{{- fail "restoreInPlace.snapshot needs backup.restore=true, which mounts the backup PVC in the members" -}}
{{- end -}}
{{- if .Values.updateStrategy.rollingUpdate | default dict | dig "partition" 0 | int -}}
{{- fail "restoreInPlace.snapshot needs updateStrategy.rollingUpdate.partition=0, so that every new pod receives the restore request" -}}
{{- end -}}
{{- end -}}
