{{- /*
Bitnami's chart renders these values as templates, so they keep that meaning after a takeover. Other releases
take them literally, because annotations may contain templates for other programs, such as Vault's agent.
*/ -}}
{{- define "etcd.bitnamiTemplates" -}}
commonLabels commonAnnotations podLabels podAnnotations
persistence.labels persistence.annotations service.labels service.annotations serviceAccount.annotations
podMonitor.labels prometheusRule.labels
affinity nodeSelector tolerations topologySpreadConstraints extraEnv extraVolumes extraVolumeMounts
{{- end -}}

{{- define "etcd.renderBitnamiValues" -}}
{{- range $name := regexSplit `\s+` (include "etcd.bitnamiTemplates" .) -1 -}}
{{- $path := splitList "." $name -}}
{{- $map := $.Values -}}
{{- range initial $path }}{{ $map = get $map . | default dict }}{{ end -}}
{{- $text := get $map (last $path) | toYaml -}}
{{- if contains "{{" $text -}}
{{- include "etcd.validateBitnamiTemplate" (list $name $text) -}}
{{- $parsed := printf "value:%s" (tpl $text $ | nindent 2) | fromYaml -}}
{{- with $parsed.Error }}{{ fail (printf "%s: its templates do not produce valid YAML: %s" $name .) }}{{ end -}}
{{- $_ := set $map (last $path) $parsed.value -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* Refuses a template that would fail here, or silently give another text than in Bitnami's chart: (list NAME TEXT). */ -}}
{{- define "etcd.validateBitnamiTemplate" -}}
{{- range regexFindAll `(?s)\{\{.*?\}\}` (last .) -1 -}}
{{- $action := regexReplaceAll `\.Values\.global\b` . "" -}}
{{- if regexMatch `\b(include|template)\s+["(]|\.(Values|Chart|Files|Template)\b` $action -}}
{{- fail (printf "%s: %s depends on Bitnami's chart. Replace it with the text that helm get manifest shows. Templates here can use .Release and .Values.global" (first $) .) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /*
The class that Bitnami's chart gave the clients' Service. Kubernetes refuses to remove a LoadBalancer's class. A class that a
webhook has added has no field manager, and is left out: it stays anyway, and a rollback would try to remove a copy.
*/ -}}
{{- define "etcd.bitnamiLoadBalancerClass" -}}
{{- if and .Values.bitnami.enabled (eq .Values.service.type "LoadBalancer") -}}
{{- $live := lookup "v1" "Service" .Release.Namespace (include "etcd.clientService" .) -}}
{{- if dig "metadata" "managedFields" list $live | toJson | contains `"f:loadBalancerClass"` -}}
{{- dig "spec" "loadBalancerClass" "" $live -}}
{{- end -}}
{{- end -}}
{{- end -}}
