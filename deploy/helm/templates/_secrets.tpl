{{- /* The name of the Secret that this revision generates for the JWT signing key, if any. */ -}}
{{- define "etcd.generatedJWTSecret" -}}
{{- if and (include "etcd.jwt" .) (not (include "etcd.givenJWTSecret" .)) }}{{ include "etcd.fullname" . }}-jwt{{ end -}}
{{- end -}}

{{- /* Rejects an upgrade that still uses a generated Secret but no longer renders it, because Helm would delete that Secret. */ -}}
{{- define "etcd.validateSecrets" -}}
{{- $objects := list (include "etcd.pod" . | fromYaml) -}}
{{- if .Values.backup.enabled -}}
{{- $objects = append $objects (include "etcd.clientPod" (dict "root" . "name" "backup") | fromYaml) -}}
{{- end -}}
{{- $rendered := list (include "etcd.generatedJWTSecret" .) -}}
{{- range .Values.extraDeploy -}}
{{- range regexSplit "(?m)^---" (tpl (kindIs "string" . | ternary . (toYaml .)) $) -1 -}}
{{- $object := fromYaml . -}}
{{- $objects = append $objects $object -}}
{{- if eq (get $object "kind") "Secret" }}{{ $rendered = append $rendered (dig "metadata" "name" "" $object) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- range $name := include "etcd.secretReferences" (list "" $objects) | splitList " " | uniq -}}
{{- if and (not (has $name $rendered)) (include "etcd.isDisposableSecret" (list $ $name)) -}}
{{- fail (printf `this upgrade would delete the generated Secret %[1]s, which the release still uses. Nothing was changed. Use a Secret with another name, or keep this one with "kubectl -n %[2]s annotate secret %[1]s helm.sh/resource-policy=keep". Its key requires auth.jwt.signMethod=ES256` $name $.Release.Namespace) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* The names of the Secrets that a part of a manifest refers to, each followed by a space: (list FIELD VALUE). */ -}}
{{- define "etcd.secretReferences" -}}
{{- $field := first . -}}
{{- if kindIs "slice" (last .) -}}
{{- range last . }}{{ include "etcd.secretReferences" (list $field .) }}{{ end -}}
{{- else if kindIs "map" (last .) -}}
{{- range $key, $value := last . -}}
{{- $isReference := or (eq $key "secretName") (and (eq $key "name") (contains "secret" (lower $field))) -}}
{{- if $isReference }}{{ $value }} {{ else }}{{ include "etcd.secretReferences" (list $key $value) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /*
"true" if an earlier revision generated the Secret, and Helm deletes it once it is not rendered: (list ROOT NAME).
That revision also rendered a ConfigMap and a StatefulSet with the same chart label, and the same name without "-jwt".
A copy of the Secret has another name. A parent chart's Secret belongs to the same release, but has another chart label.
*/ -}}
{{- define "etcd.isDisposableSecret" -}}
{{- $root := first . -}}
{{- if hasSuffix "-jwt" (last .) -}}
{{- $fullname := trimSuffix "-jwt" (last .) -}}
{{- $sibling := lookup "v1" "ConfigMap" $root.Release.Namespace $fullname -}}
{{- if not $sibling }}{{ $sibling = lookup "apps/v1" "StatefulSet" $root.Release.Namespace $fullname }}{{ end -}}
{{- $chart := dig "metadata" "labels" "helm.sh/chart" "" $sibling -}}
{{- $metadata := lookup "v1" "Secret" $root.Release.Namespace (last .) | dig "metadata" dict -}}
{{- $ofRelease := eq (dig "annotations" "meta.helm.sh/release-name" "" $metadata) $root.Release.Name -}}
{{- $ofChart := and (regexMatch (printf "^%s-[0-9]" $root.Chart.Name) $chart) (eq $chart (dig "labels" "helm.sh/chart" "" $metadata)) -}}
{{- $kept := eq (dig "annotations" "helm.sh/resource-policy" "" $metadata) "keep" -}}
{{- if and $ofRelease $ofChart (not $kept) }}true{{ end -}}
{{- end -}}
{{- end -}}
