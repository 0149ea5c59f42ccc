{{- define "etcd.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 52 | trimSuffix "-" -}}
{{- else if contains "etcd" .Release.Name -}}
{{- .Release.Name | trunc 52 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-etcd" (.Release.Name | trunc 47) -}}
{{- end -}}
{{- end -}}

{{- define "etcd.selectorLabels" -}}
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/name: etcd
{{- end -}}

{{- define "etcd.labels" -}}
{{ include "etcd.selectorLabels" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/version: {{ .Values.image.tag | trunc 63 | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{- /* The domain under which the headless Service publishes SRV records. */ -}}
{{- define "etcd.domain" -}}
{{ include "etcd.fullname" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "etcd.listenHost" -}}
{{ if eq .Values.ipFamily "IPv6" }}[::]{{ else }}0.0.0.0{{ end }}
{{- end -}}

{{- define "etcd.scheme" -}}
{{ if .Values.tls.enabled }}https{{ else }}http{{ end }}
{{- end -}}

{{- /* The port names are the labels of the SRV records. */ -}}
{{- define "etcd.portSuffix" -}}
{{ if .Values.tls.enabled }}-ssl{{ end }}
{{- end -}}

{{- define "etcd.tlsSecret" -}}
{{- if .Values.tls.existingSecret -}}
{{ .Values.tls.existingSecret }}
{{- else if .Values.tls.issuerRef -}}
{{ include "etcd.fullname" . }}-tls
{{- else -}}
{{ fail "tls.enabled needs tls.existingSecret or tls.issuerRef" }}
{{- end -}}
{{- end -}}

{{- define "etcd.containerSecurityContext" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end -}}

{{- define "etcd.config" -}}
# etcd's own configuration, the same for every member.
discovery-srv: {{ include "etcd.domain" . | quote }}
initial-cluster-token: {{ default (include "etcd.domain" .) .Values.initialClusterToken | quote }}
data-dir: /var/lib/etcd/data
listen-peer-urls: {{ include "etcd.scheme" . }}://{{ include "etcd.listenHost" . }}:2380
listen-client-urls: {{ include "etcd.scheme" . }}://{{ include "etcd.listenHost" . }}:2379
listen-metrics-urls: http://{{ include "etcd.listenHost" . }}:2381
{{- if .Values.tls.enabled }}
{{- range list "peer-transport-security" "client-transport-security" }}
{{ . }}:
  cert-file: /etc/etcd-tls/tls.crt
  key-file: /etc/etcd-tls/tls.key
  trusted-ca-file: /etc/etcd-tls/ca.crt
  client-cert-auth: true
{{- end }}
{{- end }}
{{- range $key, $value := .Values.config }}
{{- if not (kindIs "invalid" $value) }}
{{ $key }}: {{ $value | toJson }}
{{- end }}
{{- end }}
{{- end -}}

{{- /* An image, from a mirror if image.registry names one, by digest if it has one. */ -}}
{{- define "etcd.image" -}}
{{- $repository := .repository -}}
{{- if .registry -}}
{{- $repository = printf "%s/%s" .registry (regexReplaceAll "^[^/]*[.:][^/]*/" .repository "") -}}
{{- end -}}
{{- if .digest -}}
{{ $repository }}@{{ .digest }}
{{- else -}}
{{ $repository }}:{{ .tag }}
{{- end -}}
{{- end -}}

{{- /* The version of etcd's image: as given, or from the tag if that is a version of etcd. With a digest, the tag says nothing. */ -}}
{{- define "etcd.version" -}}
{{- if .Values.etcdinit.etcdVersion -}}
{{ trimPrefix "v" .Values.etcdinit.etcdVersion }}
{{- else if not .Values.image.digest -}}
{{ regexFind "^3[.][0-9]+([.][0-9]+)?" (trimPrefix "v" .Values.image.tag) }}
{{- end -}}
{{- end -}}

{{- /* "true" if a sidecar makes a new member a voter; with exec, etcdinit does that itself. */ -}}
{{- define "etcd.promoted" -}}
{{- if and (has .Values.etcdinit.ifRunning (list "join" "replace")) (not .Values.etcdinit.exec) -}}true{{- end -}}
{{- end -}}

{{- /* Checks the form of a value: (list NAME VALUE REGEXP WORDS). The schema would only print the regular expression. */ -}}
{{- define "etcd.form" -}}
{{- if and (not (kindIs "invalid" (index . 1))) (not (regexMatch (printf "^(%s)$" (index . 2)) (toString (index . 1)))) -}}
{{- fail (printf "%s: %q must be %s" (index . 0) (toString (index . 1)) (index . 3)) -}}
{{- end -}}
{{- end -}}

{{- /* Errors for values of the wrong form, and for those that contradict etcdinit; values.schema.json checks the types. */ -}}
{{- define "etcd.validate" -}}
{{- $label := "[a-z0-9]([-a-z0-9]*[a-z0-9])?" -}}
{{- $time := "([0-9]+([.][0-9]+)?(ms|s|m|h))+" -}}
{{- include "etcd.form" (list "clusterDomain" .Values.clusterDomain (printf "%s([.]%s)*" $label $label) "a DNS name in lower case, without a dot at the end, such as cluster.local") -}}
{{- include "etcd.form" (list "fullnameOverride" .Values.fullnameOverride "([a-z]([-a-z0-9]*[a-z0-9])?)?" "lower-case letters, digits and dashes, with a letter first and no dash last") -}}
{{- range $name, $image := dict "image" .Values.image "etcdinit.image" .Values.etcdinit.image -}}
{{- $image = default dict $image -}}
{{- include "etcd.form" (list (print $name ".registry") $image.registry "[^/]*(/.*[^/])?" "a host, or a host and a path, without a slash at the end") -}}
{{- include "etcd.form" (list (print $name ".digest") $image.digest "(sha256:[0-9a-f]{64})?" "sha256: and 64 hexadecimal digits") -}}
{{- end -}}
{{- include "etcd.form" (list "image.command" .Values.image.command "/.*" "an absolute path") -}}
{{- include "etcd.form" (list "etcdinit.command" .Values.etcdinit.command "/.*" "an absolute path") -}}
{{- include "etcd.form" (list "etcdinit.timeout" .Values.etcdinit.timeout (print "0|" $time) "a time with its unit, such as 10m, or 0 for no limit") -}}
{{- include "etcd.form" (list "etcdinit.replaceAfter" .Values.etcdinit.replaceAfter (printf "(%s)?" $time) "a time with its unit, such as 5m") -}}
{{- include "etcd.form" (list "persistence.size" .Values.persistence.size "[0-9]+([.][0-9]+)?(Ki|Mi|Gi|Ti|k|M|G|T)?" "a size such as 8Gi") -}}
{{- include "etcd.form" (list "podMonitor.interval" .Values.podMonitor.interval "[0-9]+(ms|s|m|h)" "a time with its unit, such as 30s") -}}
{{- if not (kindIs "invalid" .Values.replicaCount) -}}
{{- fail "replicaCount: this chart calls it members, because it is the number of members of a new cluster: set members instead" -}}
{{- end -}}
{{- range $key, $value := .Values.config -}}
{{- include "etcd.form" (list "config" $key "[a-z0-9-]+" "a key of etcd's configuration file: lower-case letters, digits and dashes") -}}
{{- if has $key (list "peer-transport-security" "client-transport-security") -}}
{{- fail (printf "config.%s: TLS is set with tls.enabled and tls.existingSecret or tls.issuerRef" $key) -}}
{{- else if or (hasPrefix "initial-" $key) (hasPrefix "listen-" $key) (has $key (list "name" "data-dir" "wal-dir" "discovery-srv" "discovery-srv-name" "discovery" "force-new-cluster" "advertise-client-urls")) -}}
{{- fail (printf "config.%s: remove it. The configuration is the same for every member, and etcdinit and this chart set who a member is and where it listens" $key) -}}
{{- end -}}
{{- end -}}
{{- if and .Values.etcdinit.exec (eq .Values.image.repository "gcr.io/etcd-development/etcd") -}}
{{- fail "etcdinit.exec needs an image with both programs: set image.repository (deploy/kubernetes/README.md, One container per member)" -}}
{{- end -}}
{{- if and (include "etcd.promoted" .) (semverCompare "<1.29.0-0" .Capabilities.KubeVersion.Version) -}}
{{- fail (printf "etcdinit.ifRunning=%s needs a sidecar, which Kubernetes has from 1.29 on: upgrade Kubernetes, or set etcdinit.exec=true, which needs none" .Values.etcdinit.ifRunning) -}}
{{- end -}}
{{- if and .Values.tls.enabled .Values.tls.existingSecret .Values.tls.issuerRef -}}
{{- fail "tls.existingSecret and tls.issuerRef: set one of the two" -}}
{{- end -}}
{{- end -}}

{{- /* What an empty member does if its cluster already runs, and the snapshot for a new cluster. */ -}}
{{- define "etcd.running" -}}
- name: ETCDINIT_IF_RUNNING
  valueFrom: {configMapKeyRef: {name: {{ include "etcd.fullname" . }}, key: if-running, optional: true}}
- name: ETCDINIT_REPLACE_AFTER
  valueFrom: {configMapKeyRef: {name: {{ include "etcd.fullname" . }}, key: replace-after, optional: true}}
{{- if not .Values.etcdinit.exec }}
- name: ETCDINIT_ETCD_VERSION
  valueFrom: {configMapKeyRef: {name: {{ include "etcd.fullname" . }}, key: etcd-version, optional: true}}
{{- end }}
- name: ETCDINIT_RESTORE_SNAPSHOT
  valueFrom: {configMapKeyRef: {name: {{ include "etcd.fullname" . }}, key: restore-snapshot, optional: true}}
{{- end -}}
