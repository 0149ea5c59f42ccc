package deploy

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// templatedValues has a template in each value that Bitnami's chart renders.
const templatedValues = `
global: {stage: prod}
commonLabels: {common: "{{ .Release.Name }}"}
commonAnnotations: {common: "{{ .Values.global.stage | upper }}"}
podLabels: {"{{ .Release.Name }}-key": pod}
podAnnotations:
  long: 'A text that is so long that YAML folds it, in the middle of {{ printf "%s/%s" .Release.Namespace .Release.Name }}'
  escaped: '{{ "{{" }} with secret "db" }}'
  number: 1000000
persistence: {labels: {claim: "{{ .Release.Name }}"}, annotations: {claim: "{{ .Release.Namespace }}"}}
service: {labels: {service: "{{ .Release.Name }}"}, annotations: {host: "{{ .Release.Name }}.example.org"}}
serviceAccount: {create: true, annotations: {role: "{{ .Release.Name }}"}}
podMonitor: {enabled: true, labels: {monitor: "{{ .Release.Name }}"}}
prometheusRule: {enabled: true, labels: {rule: "{{ .Release.Name }}"}}
affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: "{{ .Values.global.stage }}"}]}}
nodeSelector: {stage: "{{ .Values.global.stage }}"}
tolerations: [{key: "{{ .Release.Name }}", tolerationSeconds: 1000000}]
topologySpreadConstraints: [{maxSkew: 1, labelSelector: {matchLabels: {release: "{{ .Release.Name }}"}}}]
extraEnv: [{name: RELEASE, value: "{{ .Release.Name }}"}]
extraVolumes: [{name: ca, secret: {secretName: "{{ .Release.Name }}-ca"}}]
extraVolumeMounts: [{name: ca, mountPath: "/{{ .Release.Name }}-ca"}]
`

func TestChartRendersBitnamiTemplates(t *testing.T) {
	t.Parallel()
	all := mustUpgrade(t, bitnami(t, false), "helm", "--set", takeover, "-f", valuesFile(t, parse(t, templatedValues)))
	set := all["StatefulSet etcd/etcd"]
	expect(t, set, map[string]string{
		"metadata/labels/common":                              "etcd",
		"metadata/annotations/common":                         "PROD",
		"spec/template/metadata/labels/etcd-key":              "pod",
		"spec/template/metadata/annotations/long":             "A text that is so long that YAML folds it, in the middle of etcd/etcd",
		"spec/template/metadata/annotations/escaped":          `'{{ with secret "db" }}'`,
		"spec/template/metadata/annotations/number":           `"1000000"`,
		"spec/volumeClaimTemplates/data/metadata/labels":      "{claim: etcd}",
		"spec/volumeClaimTemplates/data/metadata/annotations": "{claim: etcd}",
	})
	expect(t, podSpec(set), map[string]string{
		"affinity":                                  "{podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: prod}]}}",
		"nodeSelector":                              "{stage: prod}",
		"tolerations":                               "[{key: etcd, tolerationSeconds: 1000000}]",
		"topologySpreadConstraints":                 "[{maxSkew: 1, labelSelector: {matchLabels: {release: etcd}}}]",
		"containers/etcd/env/RELEASE/value":         "etcd",
		"volumes/ca/secret/secretName":              "etcd-ca",
		"containers/etcd/volumeMounts/ca/mountPath": "/etcd-ca",
	})
	expect(t, all["Service etcd/etcd"], map[string]string{"metadata/labels/service": "etcd", "metadata/annotations/host": "etcd.example.org"})
	expect(t, all["ServiceAccount etcd/etcd"], map[string]string{"metadata/annotations/role": "etcd"})
	expect(t, all["PodMonitor etcd/etcd"], map[string]string{"metadata/labels/monitor": "etcd"})
	expect(t, all["PrometheusRule etcd/etcd"], map[string]string{"metadata/labels/rule": "etcd"})
	expect(t, podTemplate(all["Job etcd/etcd-scale-down"]), map[string]string{"metadata/labels/common": "etcd"})
}

func TestChartRefusesTemplatesThatNeedBitnami(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		`podLabels: {a: '{{ include "common.names.fullname" . }}'}`:      `podLabels: {{ include "common.names.fullname" . }} depends on`,
		`commonLabels: {a: '{{ template "etcd.fullname" . }}'}`:          `commonLabels: {{ template "etcd.fullname" . }} depends on`,
		`podAnnotations: {a: '{{ .Values.containerPorts.client }}'}`:     "podAnnotations: {{ .Values.containerPorts.client }} depends on",
		`persistence: {labels: {a: '{{ $.Chart.Version }}'}}`:            "persistence.labels: {{ $.Chart.Version }} depends on",
		`nodeSelector: {a: '{{ or .Values.global.a .Values.a }}'}`:       "nodeSelector: {{ or .Values.global.a .Values.a }} depends on",
		`commonAnnotations: {a: '{{ printf "%c" 39 }}'}`:                 "commonAnnotations: its templates do not produce valid YAML",
		`podAnnotations: {a: 'see .Values.a', b: '{{ .Release.Name }}'}`: "",
	} {
		_, err := template(t, "etcd", "helm", "--set", "bitnami.enabled=true", "-f", valuesFile(t, parse(t, values)))
		refused(t, err, want)
	}
}

// Annotations may contain templates for other programs.
func TestChartTakesAnnotationsLiterallyWithoutBitnami(t *testing.T) {
	t.Parallel()
	const vault = `'{{ with secret "db" }}{{ .Data.password }}{{ end }}'`
	all := chart(t, "-f", valuesFile(t, parse(t, "podAnnotations: {vault: "+vault+"}")))
	expect(t, all["StatefulSet etcd/etcd"], map[string]string{"spec/template/metadata/annotations/vault": vault})
}

func TestChartKeepsBitnamisLoadBalancerClass(t *testing.T) {
	t.Parallel()
	const byHelm = `[{manager: helm, fieldsV1: {"f:spec": {"f:loadBalancerClass": {}}}}]`
	for name, tt := range map[string]struct {
		managedFields, serviceType string
		want                       any
	}{
		"set by Bitnami's chart":    {byHelm, "LoadBalancer", "example.org/lb"},
		"added by a webhook":        {"[]", "LoadBalancer", nil},
		"no longer a load balancer": {byHelm, "ClusterIP", nil},
	} {
		live := bitnami(t, false)
		live["Service etcd/etcd"] = objects(t, `
apiVersion: v1
kind: Service
metadata: {name: etcd, namespace: etcd, managedFields: `+tt.managedFields+`}
spec: {type: LoadBalancer, loadBalancerClass: example.org/lb}`)["Service etcd/etcd"]

		takenOver := mustUpgrade(t, live, "helm", "--set", takeover+",service.type=LoadBalancer")
		if tt.serviceType != "LoadBalancer" { // The takeover itself cannot change the type.
			live["StatefulSet etcd/etcd"] = takenOver["StatefulSet etcd/etcd"]
		}

		all := mustUpgrade(t, live, "helm", "--set", takeover+",service.type="+tt.serviceType)

		assert.Equal(t, tt.want, at(all["Service etcd/etcd"], "spec/loadBalancerClass"), name)
	}
}

// Bitnami saves its snapshots in the root of the PVC, where the chart does not look.
func TestChartPageNamesDirectoryForBitnamiSnapshots(t *testing.T) {
	t.Parallel()
	page := pagetest.Read(t, "helm/BITNAMI.md")
	directory := regexp.MustCompile("copy it into the subdirectory `(.+?)`").FindStringSubmatch(page.Text)
	require.NotNil(t, directory)
	withName := strings.NewReplacer("NAME", "etcd").Replace
	values := valuesFile(t, parse(t, withName(page.Block("backup-values"))))
	all := mustUpgrade(t, bitnami(t, false /* old */), "helm", "--set", takeover, "-f", values)
	assert.Equal(t, withName("NAME-snapshotter/"+directory[1]), at(all["ConfigMap etcd/etcd"], "data/backup-directory"))
}

func TestChartTakeoverKeepsTheServiceType(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ before, after, want string }{
		{"LoadBalancer", "ClusterIP", "Set service.type=LoadBalancer"},
		{"LoadBalancer", "NodePort", "Set service.type=LoadBalancer"},
		{"NodePort", "ClusterIP", "Set service.type=NodePort"},
		{"ClusterIP", "LoadBalancer", ""},
	} {
		live := bitnami(t, false /* old */)
		live["Service"] = parse(t, "{apiVersion: v1, kind: Service, metadata: {name: etcd}, spec: {type: "+tt.before+"}}").(object)
		_, err := upgrade(t, live, "helm", "--set", takeover+",service.type="+tt.after)
		refused(t, err, tt.want)
	}
}

func TestChartTakeoverKeepsBitnamisSnapshots(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{"yes": "could delete the PVC with its snapshots", "no": ""} {
		live := bitnami(t, false /* old */)
		etcd := at(podSpec(live["StatefulSet etcd/etcd"]), "containers/etcd").(object)
		etcd["env"] = append(etcd["env"].([]any), object{"name": "ETCD_DISASTER_RECOVERY", "value": value})
		_, err := upgrade(t, live, "helm", "--set", takeover)
		refused(t, err, want)
	}
}

func TestChartTakeoverKeepsALoadBalancerPrivate(t *testing.T) {
	t.Parallel()
	const (
		ranges   = `{"loadBalancerSourceRanges":["192.0.2.0/24"]}`
		internal = `{"networking.gke.io/load-balancer-type":"Internal"}`
		pool     = `{"metallb.io/address-pool":"private"}`
		added    = `{cloud.google.com/neg: "{}", metallb.io/ip-allocated-from-pool: default, meta.helm.sh/release-name: etcd}`
	)
	for name, tt := range map[string]struct{ spec, annotations, values, want string }{
		"ranges":              {ranges, "{}", "{}", `service.loadBalancerSourceRanges to ["192.0.2.0/24"]`},
		"copied ranges":       {ranges, "{}", "service: " + ranges, ""},
		"an annotation":       {"{}", internal, "{}", "service.annotations: " + internal},
		"an address pool":     {"{}", pool, "{}", "service.annotations: " + pool},
		"a copied annotation": {"{}", internal, "service: {annotations: " + internal + "}", ""},
		"a common annotation": {"{}", internal, "commonAnnotations: " + internal, ""},
		"other annotations":   {"{}", added, "{}", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			live := bitnami(t, false /* old */)
			service := "{apiVersion: v1, kind: Service, metadata: {name: etcd, annotations: " + tt.annotations + "}, spec: " + tt.spec + "}"
			live["Service"] = parse(t, service).(object)
			at(live["Service"], "spec").(object)["type"] = "LoadBalancer"
			_, err := upgrade(t, live, "helm", "--set", takeover+",service.type=LoadBalancer", "-f", valuesFile(t, parse(t, tt.values)))
			refused(t, err, tt.want)
		})
	}
}

// Helm deletes Bitnami's backup PVC unless it has the annotation, so Helm must not run if kubectl fails.
func TestBitnamiStepProtectsTheBackupsFirst(t *testing.T) {
	t.Parallel()
	block := pagetest.Read(t, "helm/BITNAMI.md").Block("disable-backups")
	for status, want := range map[string]string{
		"0": `^kubectl .* pvc NAME-snapshotter helm.sh/resource-policy=keep\nhelm upgrade .*\n$`,
		"1": `^kubectl .*\n$`,
	} {
		tools := `kubectl() { echo kubectl "$@"; return ` + status + `; }; helm() { echo helm "$@"; }; `
		out, _ := exec.Command("sh", "-c", tools+block).Output()
		assert.Regexp(t, want, string(out))
	}
}
