//go:build kubernetes

package kubernetes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
)

const (
	// releasedChart is where run.sh puts the chart of the latest release.
	releasedChart = "released/deploy/helm"
	// rootPassword has characters that a shell, YAML or a user:password pair could misread.
	rootPassword = `r00t: "pass" $word`
	// healQuickly replaces a lost volume without the usual five minutes.
	healQuickly = "--set etcdinit.ifRunning=replace,etcdinit.replaceAfter=5s"
	// openChart is the chart for tests in which it does not matter who can reach etcd.
	openChart = "deploy/helm --set allowInsecure=true"
	// dnsCacheTime is how long a new pod may wait for DNS caches to expire, in etcdinit or in a readiness delay.
	dnsCacheTime = 30 * time.Second
	// noDelayPatch removes the readiness delay of components/exec. It is for tests without a DNS cache.
	noDelayPatch = `patches:
- target: {kind: StatefulSet|Deployment, labelSelector: app.kubernetes.io/name=etcd}
  patch: '[{"op": "add", "path": "/spec/template/spec/containers/0/readinessProbe/initialDelaySeconds", "value": 0}]'
`
)

// helm runs a command of helm in a namespace.
func helm(t testing.TB, ns, command string) string {
	t.Helper()
	return must(t, "helm --namespace %s %s", ns, command)
}

// earlierChart returns the arguments that install the latest release's chart. The node has only today's etcd image.
func earlierChart(t *testing.T) string {
	t.Helper()
	return releasedChart + " --set image.tag=" + etcdTag(t)
}

// etcdTag returns the tag of the etcd image that the chart and the manifests use.
func etcdTag(t *testing.T) string {
	t.Helper()
	return must(t, `sed -n 's/^appVersion: /v/p' deploy/helm/Chart.yaml`)
}

// withS3 creates the Secret with the S3 keys, and returns the values that save snapshots under chart/ on that server.
func withS3(t *testing.T, ns string, s3 *minio.Client) string {
	t.Helper()
	must(t, "kubectl -n %s create secret generic s3 --from-literal=AWS_ACCESS_KEY_ID=%s --from-literal=AWS_SECRET_ACCESS_KEY=%s",
		ns, s3Key, s3Secret)
	return "--set backup.enabled=true,backup.s3.url=s3://backups/chart,backup.s3.region=us-east-1,backup.s3.existingSecret=s3," +
		"backup.s3.endpoint=" + s3.EndpointURL().String()
}

// withAuth creates the Secret with root's password and returns the values that use it.
func withAuth(t *testing.T, ns string) string {
	t.Helper()
	must(t, "kubectl -n %s create secret generic etcd-root --from-literal=password='%s'", ns, rootPassword)
	return "--set auth.enabled=true,auth.existingSecret=etcd-root"
}

// needsUser fails unless etcd refuses a write without a user.
func needsUser(t *testing.T, ns, name string) {
	t.Helper()
	_, err := sh(t, fmt.Sprintf("kubectl -n %s exec %s -c etcd -- etcdctl --user= --password= put anonymous write", ns, name))
	if err == nil || !strings.Contains(err.Error(), "user name is empty") {
		t.Errorf("a write without a user: %v, want a refusal", err)
	}
}

// rolledOut waits until all three pods of the StatefulSet etcd have its newest template and are ready.
func rolledOut(t *testing.T, ns string) {
	t.Helper()
	eventually(t, 8*time.Minute, ns+": the rollout is complete", func() error {
		_, err := sh(t, "kubectl -n "+ns+" rollout status statefulset/etcd --timeout=2m")
		return err
	})
	allReady(t, ns, 3, 2*time.Minute)
}

// untouched fails if one of these pods was replaced or is being deleted.
func untouched(t *testing.T, ns string, before map[string]pod, names ...string) {
	t.Helper()
	now := pods(t, ns)
	for _, name := range names {
		if p := now[name]; p.Metadata.UID != before[name].Metadata.UID || p.Metadata.DeletionTimestamp != nil {
			t.Errorf("%s was restarted", name)
		}
	}
}

// TestChartUpgrade upgrades a release of the earlier chart that has a NetworkPolicy instead of TLS, and rolls it back.
// The new values work afterwards.
func TestChartUpgrade(t *testing.T) {
	inParallel(t, 3)
	const ns = "upgrade"
	const values = " -f " + releasedChart + "/examples/namespace.yaml"
	namespace(t, ns)
	helm(t, ns, "install etcd "+earlierChart(t)+values)
	rolledOut(t, ns)
	c := connect(t, ns, "", service("etcd-client", ns))
	before := c.voters(t, 3, "", memberList{})

	c.during(t, "the upgrade, a rollback, and the upgrade again", func() {
		for _, command := range []string{"upgrade etcd deploy/helm" + values, "rollback etcd 1", "upgrade etcd deploy/helm" + values} {
			earlier := pods(t, ns)
			helm(t, ns, command)
			restarted(t, ns, earlier)
			rolledOut(t, ns)
		}
	}).noWriteFailed(t)
	assert.NotEmpty(t, must(t, "kubectl -n %s get networkpolicies -o name", ns))

	// Turning authentication on restarts the members, for JWT.
	helm(t, ns, "upgrade etcd deploy/helm --reuse-values --wait "+withAuth(t, ns))
	rolledOut(t, ns)
	needsUser(t, ns, "etcd-0")
	root := connect(t, ns, rootPassword, service("etcd-client", ns))
	root.written = c.written
	root.verify(t)
	if after := root.voters(t, 3, "", before); fmt.Sprint(after) != fmt.Sprint(before) {
		t.Errorf("members before the upgrade %v, after it %v", before, after)
	}
}

// TestChartUpgradeWithAuth upgrades a release of the earlier chart that has a password and a backup PVC.
func TestChartUpgradeWithAuth(t *testing.T) {
	inParallel(t, 3)
	const ns = "upgrade-auth"
	namespace(t, ns)
	sharedClaim(t, ns, "backups")
	helm(t, ns, "install etcd "+earlierChart(t)+" "+healQuickly+" "+withAuth(t, ns)+
		" --set backup.enabled=true,backup.restore=true,backup.existingClaim=backups,backup.allowEmpty=true,networkPolicy.enabled=true")
	first := allReady(t, ns, 3, 3*time.Minute)
	c := connect(t, ns, rootPassword, service("etcd-client", ns))
	before := c.voters(t, 3, "", memberList{})
	c.during(t, "the upgrade", func() {
		helm(t, ns, "upgrade etcd deploy/helm --reset-then-reuse-values --set backup.allowEmpty=false")
		rolledOut(t, ns)
		restarted(t, ns, first)
	}).atLeast(t, 2, 3)
	if after := c.voters(t, 3, "", before); fmt.Sprint(after) != fmt.Sprint(before) {
		t.Errorf("members before the upgrade %v, after it %v", before, after)
	}
	needsUser(t, ns, "etcd-0")
	runBackupJob(t, ns)
}

// TestChartAuth changes the members of a cluster with authentication, while a client writes.
func TestChartAuth(t *testing.T) {
	inParallel(t, 5)
	const ns = "auth"
	namespace(t, ns)
	helm(t, ns, "install etcd "+openChart+" "+healQuickly+" "+withAuth(t, ns))
	allReady(t, ns, 3, 3*time.Minute)
	needsUser(t, ns, "etcd-1")
	c := connect(t, ns, rootPassword, service("etcd-client", ns))
	before := c.voters(t, 3, "", memberList{})
	token, err := c.Authenticate(t.Context(), "root", rootPassword)
	if err != nil || strings.Count(token.Token, ".") != 2 {
		t.Fatalf("the token is no JWT: %v", err)
	}
	if out := helm(t, ns, "test etcd"); !strings.Contains(out, "Succeeded") {
		t.Errorf("helm test: %s", out)
	}

	c.during(t, "a lost volume", func() {
		loseVolume(t, ns, "etcd-1")
		c.voters(t, 3, "etcd-1", before)
		allReady(t, ns, 3, 2*time.Minute)
	}).atLeast(t, 2, 2)

	const key = "kubectl -n " + ns + " get secret etcd-jwt -o jsonpath='{.data}' | sha256sum"
	signing, three := must(t, key), pods(t, ns)
	c.during(t, "growing to five", func() {
		helm(t, ns, "upgrade etcd deploy/helm --reuse-values --set members=5")
		c.voters(t, 5, "", before)
		allReady(t, ns, 5, 3*time.Minute)
	}).atLeast(t, 3, 3)
	c.during(t, "a rollback to three", func() {
		helm(t, ns, "rollback etcd 1")
		c.voters(t, 3, "", before)
		allReady(t, ns, 3, 3*time.Minute)
	}).atLeast(t, 3, 3)
	untouched(t, ns, three, "etcd-0", "etcd-1", "etcd-2")
	if must(t, key) != signing {
		t.Error("the key that signs tokens has changed")
	}
}

// TestChartFewerMembers lowers members from three to one, which ends the quorum unless etcd removes
// the two before their pods go.
func TestChartFewerMembers(t *testing.T) {
	inParallel(t, 3)
	const ns = "fewer"
	namespace(t, ns)
	helm(t, ns, "install etcd "+openChart+" "+healQuickly)
	first := allReady(t, ns, 3, 3*time.Minute)
	c := connect(t, ns, "", service("etcd-client", ns))
	before := c.voters(t, 3, "", memberList{})
	c.during(t, "three members to one", func() {
		helm(t, ns, "upgrade etcd deploy/helm --reuse-values --set members=1")
		allReady(t, ns, 1, 3*time.Minute)
		c.voters(t, 1, "", before)
	})
	c.fill(t, 1)
	eventually(t, time.Minute, "the budget allows the eviction of the only member", func() error {
		_, err := sh(t, "kubectl -n "+ns+" get pdb etcd -o json | jq -e '.status | .expectedPods == 1 and .disruptionsAllowed == 1'")
		return err
	})

	// The claims of the removed members are still there, with their data.
	c.during(t, "one member to three", func() {
		helm(t, ns, "upgrade etcd deploy/helm --reuse-values --set members=3")
		c.voters(t, 3, "etcd-2", before)
		rolledOut(t, ns)
	})
	untouched(t, ns, first, "etcd-0")
}
