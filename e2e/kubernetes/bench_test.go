//go:build kubernetes

package kubernetes

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"
)

// podsVariant is one way to run etcd in pods.
type podsVariant struct {
	name string
	// prepare does what precedes an installation. It returns the clients' TLS settings, or nil.
	prepare func(ns string) *tls.Config
	install func(ns string)
	// addMember starts a fourth member.
	addMember func(ns string)
}

// The rows of BenchmarkPods.
const (
	rowInstall    = "install"
	rowLatePods   = "late-pods"
	rowAllDeleted = "all-deleted"
	rowRollout    = "rollout"
	rowEvictions  = "evictions"
	rowNewMember  = "new-member"

	// byAddress follows the name of a row that is also measured without the Service.
	byAddress = "-by-address"
	// stall follows the name of a row and of the client whose longest stall is reported.
	stall = "-stall"
)

// BenchmarkPods measures how long users wait for the chart, for a StatefulSet of their own and for stock etcd. It has no
// time targets, and fails only if a step fails or a write is lost. docs/performance.md describes the method.
func BenchmarkPods(b *testing.B) {
	defer control(b, "dns", "0")
	for _, cache := range []string{"0", "5", "30"} {
		b.Run("cache="+cache, func(b *testing.B) {
			variants := []podsVariant{stockVariant(b), chartVariant(b), ownVariant(b)}
			results := podsResults{}
			for b.Loop() {
				for _, v := range variants {
					results.measure(b, v, cache, (*podsRun).lifeCycle)
					results.measure(b, v, cache, (*podsRun).latePods)
				}
				slices.Reverse(variants) // so that no variant always runs first
			}
			results.report(b)
		})
	}
}

func stockVariant(b *testing.B) podsVariant {
	b.Helper()
	manifest := testdata(b, "stock.yaml") + testdata(b, "client-service.yaml")
	return podsVariant{
		name:    "stock",
		prepare: func(string) *tls.Config { return nil },
		install: func(ns string) { applyFiles(b, ns, "" /* entries */, map[string]string{"own.yaml": manifest}) },
		addMember: func(ns string) {
			added := etcdctl(b, ns, "etcd-0", "member add etcd-3 --peer-urls=http://etcd-3.etcd:2380")
			_, list, _ := strings.Cut(added, "ETCD_INITIAL_CLUSTER=")
			must(b, `kubectl -n %[1]s patch configmap etcd -p '{"data": {"ETCD_INITIAL_CLUSTER": %[2]s, "ETCD_INITIAL_CLUSTER_STATE": "existing"}}'
kubectl -n %[1]s scale statefulset etcd --replicas=4`, ns, strings.Fields(list)[0])
		},
	}
}

func chartVariant(b *testing.B) podsVariant {
	b.Helper()
	const values = " deploy/helm " + sharedCertificateValues + " --set etcdinit.ifRunning=join"
	return podsVariant{
		name:      "chart",
		prepare:   func(ns string) *tls.Config { return createSharedCertificate(b, ns) },
		install:   func(ns string) { helm(b, ns, "install etcd"+values) },
		addMember: func(ns string) { helm(b, ns, "upgrade etcd"+values+",members=4") },
	}
}

// ownVariant follows docs/add-to-statefulset.md, including its patch for lost volumes, which a new member needs.
func ownVariant(b *testing.B) podsVariant {
	b.Helper()
	manual := readOwnPage(b)
	manifest := edit(b, testdata(b, "own.yaml"), "cpu: 50m", "cpu: 100m") + testdata(b, "client-service.yaml")
	apply := func(ns string, members int) {
		size := strconv.Itoa(members)
		applyOwnManifest(b, ns, edit(b, manifest, "replicas: 3", "replicas: "+size),
			manual.service, edit(b, manual.boot, "--size=3", "--size="+size), manual.heal)
	}
	return podsVariant{
		name:      "own",
		prepare:   func(string) *tls.Config { return nil },
		install:   func(ns string) { apply(ns, 3) },
		addMember: func(ns string) { apply(ns, 4) },
	}
}

// podsRun is one cluster of a variant, with its writers.
type podsRun struct {
	podsVariant

	b                    *testing.B
	ns, cache            string
	viaService, directly writer
	applications         []*writer // those that have stopped
	record               func(row string, took time.Duration)
}

// lifeCycle installs the cluster, and measures each later row on it.
func (r *podsRun) lifeCycle() {
	r.admit(0, 1, 2, 3)
	r.firstWrite(rowInstall, func() { r.install(r.ns) })
	// The stopping etcds look each other up. Chance decides whether a cache then keeps all old addresses, so one run says little.
	for range 3 {
		r.firstWrite(rowAllDeleted, func() { must(r.b, "kubectl -n %s delete pod etcd-0 etcd-1 etcd-2 --wait=false", r.ns) })
	}
	r.replacePods(rowRollout, func() { must(r.b, "kubectl -n %s rollout restart statefulset/etcd", r.ns) })
	r.replacePods(rowEvictions, func() { evictAll(r.b, r.ns) })

	pause(r.b, 6*time.Second) // etcd adds a member only if it has been connected to the others for five seconds.
	began := r.begin()
	r.addMember(r.ns)
	eventually(r.b, 5*time.Minute, "etcd-3 is ready", func() error {
		if !pods(r.b, r.ns)["etcd-3"].ready() {
			return errors.New("it is not")
		}
		return nil
	})
	r.record(rowNewMember, time.Since(began))
}

// latePods installs a cluster whose pods start 0, 10 and 20 s after the command.
func (r *podsRun) latePods() {
	r.admit(0)
	r.firstWrite(rowLatePods, func() {
		began := time.Now()
		r.install(r.ns)
		for _, ordinal := range []int{1, 2} {
			pause(r.b, time.Until(began.Add(time.Duration(ordinal)*10*time.Second)))
			r.admit(ordinal)
		}
	})
}

// begin empties the DNS cache, so that a row does not pay for the one before it.
func (r *podsRun) begin() time.Time {
	control(r.b, "dns", r.cache)
	eventually(r.b, time.Minute, "CoreDNS answers", func() error {
		_, err := clusterResolver().LookupHost(r.b.Context(), "kubernetes.default.svc.cluster.local.")
		return err
	})
	return time.Now()
}

// firstWrite measures the time from a command until new pods accept a write.
func (r *podsRun) firstWrite(row string, command func()) {
	before := pods(r.b, r.ns)
	began := r.begin()
	command()
	restarted(r.b, r.ns, before)
	allReady(r.b, r.ns, 3, 5*time.Minute)
	_, end := r.viaService.longestStall(r.b, began)
	r.record(row, end.Sub(began))
	_, end = r.directly.longestStall(r.b, began)
	r.record(row+byAddress, end.Sub(began))
}

// replacePods measures the time from a command until all pods are new and ready, and the longest stall of each kind
// of client meanwhile.
func (r *podsRun) replacePods(row string, command func()) {
	before := allReady(r.b, r.ns, 3, 5*time.Minute)
	byName, stopByName := startApplication(r.b, r.viaService.tls, podEndpoints(r.ns))
	defer stopByName()
	byService, stopByService := startApplication(r.b, r.viaService.tls, []string{r.serviceEndpoint()})
	defer stopByService()

	began := r.begin()
	command()
	restarted(r.b, r.ns, before)
	r.record(row, time.Since(began))
	for client, w := range map[string]*writer{"-new-connections": &r.viaService, "-pod-names": byName, "-service": byService} {
		longest, _ := w.longestStall(r.b, began)
		r.record(row+client+stall, longest)
	}
	r.applications = append(r.applications, byName, byService)
}

func (r *podsRun) serviceEndpoint() string { return "etcd-client." + r.ns + ".svc.cluster.local:2379" }

// bindVolumes creates four PVCs and waits until they are bound. Each volume keeps its pod off the node until admit.
func (r *podsRun) bindVolumes() {
	dir, _ := work(r.b)
	must(r.b, `for i in 0 1 2 3; do
mkdir -p -m 0755 %[1]s/pv/%[2]s-$i
cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: pv-%[2]s-$i, labels: {bench: %[2]s}}
spec:
  capacity: {storage: 1Gi}
  storageClassName: bench
  accessModes: [ReadWriteOnce]
  local: {path: %[1]s/pv/%[2]s-$i}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: bench-$i, operator: In, values: [%[2]s]}]}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-etcd-$i, namespace: %[2]s}
spec: {storageClassName: bench, volumeName: pv-%[2]s-$i, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
END
done | kubectl create -f -
kubectl -n %[2]s wait pvc --all --for=jsonpath='{.status.phase}'=Bound --timeout=2m`, dir, r.ns)
}

// admit lets the scheduler start the pods with these ordinals.
func (r *podsRun) admit(ordinals ...int) {
	var labels []string
	for _, i := range ordinals {
		labels = append(labels, fmt.Sprintf("bench-%d=%s", i, r.ns))
	}
	must(r.b, "kubectl label node node1 --overwrite %s", strings.Join(labels, " "))
}

// podsResults has the seconds of each run, by row and then by variant.
type podsResults map[string]map[string][]float64

// measure runs a scenario in a new namespace, and verifies all acknowledged writes.
func (results podsResults) measure(b *testing.B, v podsVariant, cache string, scenario func(*podsRun)) {
	b.Helper()
	r := &podsRun{podsVariant: v, b: b, cache: cache, ns: fmt.Sprintf("bench-%s-%d", v.name, time.Now().Unix())}
	r.record = func(row string, took time.Duration) {
		b.Logf("%s, %s: %.1f s", v.name, row, took.Seconds())
		if results[row] == nil {
			results[row] = map[string][]float64{}
		}
		results[row][v.name] = append(results[row][v.name], took.Seconds())
	}
	must(b, "kubectl create namespace %s", r.ns)
	defer func() {
		deleteNamespace(b, r.ns)
		must(b, "kubectl delete pv -l bench=%s", r.ns)
	}()
	r.bindVolumes()
	r.viaService.tls = v.prepare(r.ns)
	r.directly.tls = r.viaService.tls

	server := newAPI(b)
	ctx, cancel := context.WithCancel(b.Context())
	var writers sync.WaitGroup
	stop := func() { cancel(); writers.Wait() }
	defer stop() // also if the scenario fails
	writers.Go(func() {
		r.viaService.run(ctx, func(ctx context.Context) []string { return server.serviceAddresses(ctx, r.ns) })
	})
	writers.Go(func() {
		r.directly.run(ctx, func(ctx context.Context) []string { return server.podAddresses(ctx, r.ns) })
	})
	scenario(r)
	stop()

	config := clientConfig([]string{r.serviceEndpoint()})
	config.TLS = r.viaService.tls
	reader := connectWith(b, r.ns, config)
	defer reader.Close()
	reader.written = slices.Concat(r.viaService.keys, r.directly.keys)
	for _, w := range r.applications {
		reader.written = append(reader.written, w.keys...)
	}
	reader.verify(b)
}

// report logs a table of all runs. Its metrics are the ratios of the medians to stock etcd, and the longest stalls.
func (results podsResults) report(b *testing.B) {
	b.Helper()
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "seconds\tstock\tchart\town")
	for _, row := range slices.Sorted(maps.Keys(results)) {
		runs := results[row]
		fmt.Fprintf(table, "%s\t%.1f\t%.1f\t%.1f\n", row, runs["stock"], runs["chart"], runs["own"])
		for name := range runs {
			if strings.HasSuffix(row, stall) {
				b.ReportMetric(slices.Max(runs[name]), name+"-"+row+"-s")
			} else if name != "stock" {
				b.ReportMetric(median(runs[name])/median(runs["stock"]), name+"-"+row+"-vs-stock")
			}
		}
	}
	require.NoError(b, table.Flush())
	b.Logf("\n%s", &text)
	b.ReportMetric(0, "ns/op") // The time of a whole iteration means nothing.
}

func median(list []float64) float64 {
	sorted := slices.Sorted(slices.Values(list))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
