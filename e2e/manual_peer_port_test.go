//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
	"github.com/etcdinit/etcdinit/internal/testkit/tooltest"
)

const (
	securityPage = "../docs/security.md"
	clientsPage  = "../docs/clients.md"
	chartPage    = "../deploy/helm/README.md"
	podDomain    = "etcd.etcd.svc.cluster.local"
)

// TestOnlyMembersOnThePeerPort runs etcd with the configuration and the certificates of each installation.
func TestOnlyMembersOnThePeerPort(t *testing.T) {
	t.Parallel()
	for _, example := range []struct {
		name, domain string
		firstMember  int
		// prepare creates the folder with the secrets on a host, and returns etcd's configuration.
		prepare func(*cluster, *lab.Host) string
	}{
		{"hosts", "example.org", 1, hostsExample},
		{"chart", podDomain, 0, chartExample},
		{"kustomize", podDomain, 0, kustomizeExample},
		{"cert-manager", podDomain, 0, certManagerExample},
	} {
		t.Run(example.name, func(t *testing.T) {
			const minor = "3.6"
			c := newCluster(t, shape{family: "4"})
			c.Require("bash", "curl", "openssl", "age-keygen")
			c.hosts = c.Nodes("etcd-", example.firstMember, 2)
			c.zone = lab.NewZone(example.domain, time.Second).SRV("_etcd-server-ssl", 2380, c.hosts...).Addrs(c.hosts...)
			c.CoreDNS(c.dns, c.zone)
			client := c.Node("client")
			installExample(c, example.prepare(c, client), client)
			c.init()
			server, member := c.hosts[0], c.hosts[1]
			servers := []*lab.Proc{server.Etcd(minor, "--config-file", "run.yaml"), member.Etcd(minor, "--config-file", "run.yaml")}

			put := fmt.Sprintf("%s --endpoints https://%s:2379 --cacert ca.crt --cert app.crt --key app.key put key private-value",
				c.Tool("etcd-"+minor+"/etcdctl"), c.zone.FQDN(server))
			awaitOutput(c, client, put, "OK")

			asClient := pagetest.Read(t, securityPage).Block("peer-port")
			asClient = strings.ReplaceAll(asClient, "etcd-1.example.org", c.zone.FQDN(server))
			asMember := strings.ReplaceAll(asClient, " app.", " tls.")
			awaitOutput(c, member, asMember, "peerURLs")
			refused := withSecrets(client, asClient)
			require.NotContains(t, refused.Stdout, "peerURLs")
			require.NotZero(t, refused.Status)

			for _, p := range servers {
				p.Kill()
			}
			member.Wipe("data")
			finish := pausedRecovery(c, minor, server, member)
			download := strings.NewReplacer("/members", barrier.ContentPath)
			awaitOutput(c, member, download.Replace(asMember), "private-value")
			refused = withSecrets(client, download.Replace(asClient)+" --include")
			require.NotContains(t, refused.Stdout, "private-value")
			require.Contains(t, refused.Stdout, "Refused: certificate")
			finish()
		})
	}
}

// withSecrets runs commands in the folder with the secrets.
func withSecrets(h *lab.Host, commands string) lab.Result {
	return h.Run("sh", "-ec", inSecrets(commands))
}

// awaitOutput repeats commands in that folder until they print a text.
func awaitOutput(c *cluster, h *lab.Host, commands, want string) {
	c.t.Helper()
	c.Eventually(commands, time.Minute, func() error {
		if got := withSecrets(h, commands); !strings.Contains(got.Stdout, want) {
			return fmt.Errorf("status %d: %.200q %s", got.Status, got.Stdout, got.Stderr)
		}
		return nil
	})
}

// installExample gives the members the secrets of a host, and the configuration with the lab's paths.
func installExample(c *cluster, config string, from *lab.Host) {
	config = regexp.MustCompile(`/etc/etcd[-/](tls|jwt)`).ReplaceAllString(config, c.Home+"/"+secretsFolder)
	config = regexp.MustCompile(`/var/lib/etcd/\w+`).ReplaceAllString(config, c.Home+"/data")
	secrets := from.MustRun("tar", "-c", secretsFolder)
	for _, h := range c.hosts {
		h.Write("etcd.yaml", lateCommits+config)
		h.Write("secrets.tar", secrets)
		h.MustRun("tar", "-xf", "secrets.tar")
	}
}

// pausedRecovery starts a recovery, and suspends the empty node before it can download the database. The
// survivor therefore keeps offering the database until finish is called.
func pausedRecovery(c *cluster, minor string, survivor, empty *lab.Host) (finish func()) {
	args := c.rebirthArgs(minor, "--old-cluster", clusterOf(c.t, survivor), "--timeout", "3m")
	survivor.Write("late-etcd", fmt.Sprintf(`#!/bin/sh
until [ "$1" = --version ] || [ -e %[1]s/resume ]; do touch %[1]s/waiting; sleep 0.1; done
exec %[2]s "$@"`, c.Home, c.Tool("etcd-"+minor)))
	survivor.MustRun("chmod", "+x", "late-etcd")
	downloading := empty.Start(etcdinit, args...)
	offering := survivor.Start(etcdinit, append(args, "--etcd", c.Home+"/late-etcd")...)
	c.Eventually("the start of the temporary etcd", time.Minute, func() error {
		_, err := survivor.Stat("waiting")
		return err
	})
	downloading.Signal(syscall.SIGSTOP)
	survivor.Write("resume", "")
	return func() {
		downloading.Signal(syscall.SIGCONT)
		require.Zero(c.t, downloading.Wait(time.Minute))
		require.Zero(c.t, offering.Wait(time.Minute))
	}
}

func hostsExample(c *cluster, h *lab.Host) string {
	runCert(h, pagetest.Read(c.t, installPage).Block("certificates"))
	issueAppCertificate(c, h)
	awaitOutput(c, h, pagetest.Read(c.t, securityPage).Block("names"), "etcd\n")
	config, err := os.ReadFile("../deploy/systemd/production/etcd.yaml")
	require.NoError(c.t, err)
	return string(config)
}

func chartExample(c *cluster, h *lab.Host) string {
	issuePodCertificates(c, h)
	h.MustRun("sh", "-ec", pagetest.Read(c.t, chartPage).Block("production-keys"))
	recipient := strings.TrimSpace(withSecrets(h, "age-keygen -y key.txt").Stdout)
	config, _ := render(c.t, "helm/helm", "template", "etcd", "../deploy/helm", "--namespace=etcd", "--kube-version=1.33.0",
		"--values=../deploy/helm/examples/production.yaml", "--set=backup.encryption.recipients={"+recipient+"}")
	return config
}

func kustomizeExample(c *cluster, h *lab.Host) string {
	issuePodCertificates(c, h)
	config, _ := render(c.t, "kustomize/kustomize", "build", "../deploy/kubernetes/overlays/secret")
	return config
}

// issuePodCertificates runs the page's command with the binary, and so omits the line that runs etcdinit in Docker.
func issuePodCertificates(c *cluster, h *lab.Host) {
	_, command, _ := strings.Cut(pagetest.Read(c.t, "../docs/install-kubernetes.md").Block("certificates"), "\n")
	runCert(h, command)
	issueAppCertificate(c, h)
}

// certManagerExample stands in for cert-manager, and takes the page's step.
func certManagerExample(c *cluster, h *lab.Host) string {
	config, dnsNames := render(c.t, "kustomize/kustomize", "build", "../deploy/kubernetes/overlays/tls")
	ca := c.NewCA("etcd CA")
	cert, key := ca.Issue(dnsNames, nil)
	for name, content := range map[string]string{"ca.crt": ca.PEM(), "ca.key": ca.KeyPEM(), "tls.crt": cert, "tls.key": key} {
		h.Write(secretsFolder+"/"+name, content)
	}
	issueAppCertificate(c, h)

	step := pagetest.ReadSection(c.t, "../deploy/kubernetes/README.md#keep-clients-off-the-peer-port")
	section := step.Inline("peer-transport-security") + ":\n"
	return strings.Replace(config, section, section+"  "+step.All("yaml")[0].Text+"\n", 1)
}

func issueAppCertificate(c *cluster, h *lab.Host) {
	runCert(h, pagetest.Read(c.t, operationsPage).Block("issue"))
}

// render runs a tool that prints manifests. It returns their etcd.yaml, and the names of any Certificate.
func render(t *testing.T, tool string, args ...string) (config string, dnsNames []string) {
	t.Helper()
	cmd := exec.Command(tooltest.Pinned(t, "..", tool), args...)
	cmd.Env = []string{"HOME=" + t.TempDir()}
	cmd.Stderr = t.Output()
	manifests, err := cmd.Output()
	require.NoError(t, err)
	for document := range strings.SplitSeq(string(manifests), "\n---\n") {
		var object struct {
			Data map[string]string
			Spec struct{ DNSNames []string }
		}
		require.NoError(t, yaml.Unmarshal([]byte(document), &object))
		if text, found := object.Data["etcd.yaml"]; found {
			config = text
		}
		dnsNames = append(dnsNames, object.Spec.DNSNames...)
	}
	return config, dnsNames
}
