{{- /* A release name may contain dots, but the name of a Service may not. Bitnami allows longer names than we do. */ -}}
{{- define "etcd.fullname" -}}
{{- $name := .Values.nameOverride | default "etcd" -}}
{{- $release := .Release.Name | replace "." "-" -}}
{{- $limit := ternary 63 52 (eq (include "etcd.bitnami" .) "true") -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc $limit | trimSuffix "-" -}}
{{- else if contains $name $release -}}
{{- $release | trunc $limit | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" ($release | trunc (int (sub $limit (add1 (len $name))))) $name -}}
{{- end -}}
{{- end -}}

{{- define "etcd.bitnami" -}}
{{- if (.Values.bitnami).enabled -}}true{{- end -}}
{{- end -}}

{{- define "etcd.headlessService" -}}
{{- if include "etcd.bitnami" . -}}
{{ printf "%s-headless" (include "etcd.fullname" .) | trunc 63 | trimSuffix "-" }}
{{- else -}}
{{ include "etcd.fullname" . }}
{{- end -}}
{{- end -}}

{{- define "etcd.clientService" -}}
{{ include "etcd.fullname" . }}{{ if not (include "etcd.bitnami" .) }}-client{{ end }}
{{- end -}}

{{- /* The domain under which the headless Service publishes SRV records. */ -}}
{{- define "etcd.domain" -}}
{{ include "etcd.headlessService" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- /* The name of a Job, within the 52 characters that a CronJob may have: (list ROOT SUFFIX). */ -}}
{{- define "etcd.jobName" -}}
{{- $name := include "etcd.fullname" (first .) -}}
{{- $room := int (sub 51 (len (last .))) -}}
{{- if gt (len $name) $room -}}
{{- $name = printf "%s-%s" (trunc (int (sub $room 7)) $name) (sha256sum $name | trunc 6) -}}
{{- end -}}
{{ $name }}-{{ last . }}
{{- end -}}

{{- /* The alert in deploy/monitoring finds the CronJob by "etcd" in its name and "-backup" at its end. */ -}}
{{- define "etcd.cronJobName" -}}
{{- $name := include "etcd.jobName" (list . "backup") -}}
{{- contains "etcd" $name | ternary $name (include "etcd.jobName" (list . "etcd-backup")) -}}
{{- end -}}

{{- define "etcd.serviceAccountName" -}}
{{- .Values.serviceAccount.name | default (ternary (include "etcd.fullname" .) "" (not (not .Values.serviceAccount.create))) -}}
{{- end -}}

{{- /* Sets .live to the StatefulSet in the cluster. It is empty before the installation, and with helm template. */ -}}
{{- define "etcd.lookup" -}}
{{- if not (hasKey . "live") -}}
{{- $_ := set . "live" (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "etcd.fullname" .)) -}}
{{- end -}}
{{- end -}}

{{- /* A selector is immutable, so an existing StatefulSet keeps its own. Under an alias, .Chart.Name is the alias. */ -}}
{{- define "etcd.selectorLabels" -}}
{{- include "etcd.lookup" . -}}
{{- $name := .Values.nameOverride | default (ternary "etcd" .Chart.Name (empty .Values.fullnameOverride)) -}}
{{- $labels := dict "app.kubernetes.io/instance" .Release.Name "app.kubernetes.io/name" $name -}}
{{- if include "etcd.bitnami" . -}}
{{- $labels = .Values.bitnami.selector | default (set $labels "app.kubernetes.io/component" "etcd") -}}
{{- end -}}
{{- dig "spec" "selector" "matchLabels" $labels .live | toYaml -}}
{{- end -}}

{{- /* The selector, in the form of kubectl -l. */ -}}
{{- define "etcd.selector" -}}
{{- $pairs := list -}}
{{- range $key, $value := include "etcd.selectorLabels" . | fromYaml -}}
{{- $pairs = append $pairs (printf "%s=%s" $key $value) -}}
{{- end -}}
{{- join "," $pairs -}}
{{- end -}}

{{- /* Merges a list of maps of labels or annotations. The first map that has a key wins, and all values become strings. */ -}}
{{- define "etcd.merged" -}}
{{- $merged := dict -}}
{{- range reverse . -}}
{{- range $key, $value := . -}}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $merged $key (include "etcd.text" $value) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if $merged }}{{ toYaml $merged }}{{ end -}}
{{- end -}}

{{- /* Numbers in a values file are floats, which toString would print as 1e+06. */ -}}
{{- define "etcd.text" -}}
{{ if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}
{{- end -}}

{{- /* An object's metadata: (dict "root" ROOT), and optionally "name", "labels" and "annotations". */ -}}
{{- define "etcd.metadata" -}}
{{- $root := .root -}}
{{- $version := regexReplaceAll "[^-A-Za-z0-9_.]" (splitList "@" $root.Values.image.tag | first) "_" | trunc 63 | trimAll "-_." -}}
{{- $own := dict "app.kubernetes.io/managed-by" $root.Release.Service "app.kubernetes.io/version" $version -}}
{{- $_ := set $own "helm.sh/chart" (printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_") -}}
{{- $selector := include "etcd.selectorLabels" $root | fromYaml -}}
name: {{ .name | default (include "etcd.fullname" $root) | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels: {{- include "etcd.merged" (list .labels $root.Values.commonLabels $selector $own) | nindent 2 }}
{{- with include "etcd.merged" (list .annotations $root.Values.commonAnnotations) }}
annotations: {{- . | nindent 2 }}
{{- end }}
{{- end -}}
