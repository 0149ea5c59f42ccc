//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// exampleNewName is the name that "Rotate certificates" adds.
const exampleNewName = "etcd-6.example.org"

// issueClientCertificate follows "Issue a certificate". The desk's working directory has the client's files.
func (a *admin) issueClientCertificate(steps *pagetest.Section) {
	a.run(steps.Block("issue"), a.desk)
	a.copySecrets(steps.Inline("ca.crt")+" "+steps.Inline("app.crt")+" "+steps.Inline("app.key"), a.desk)
}

// rotateCertificate follows "Rotate certificates". Without new names, that renews the certificate.
func (a *admin) rotateCertificate(steps *pagetest.Section, newNames string) {
	a.run(a.fill(steps.Block("member-names"), exampleNewName, newNames), a.desk)
	a.installCertificate(steps)
}

func (a *admin) installCertificate(steps *pagetest.Section) {
	a.copySecrets("tls.crt tls.key", a.members...)
	a.run(steps.Block("certificate"), a.members...)
}

func (a *admin) renewCertificates() {
	if !a.tls {
		a.t.Skip("this setup has no certificates to renew")
	}
	publicKey := inSecrets("openssl x509 -noout -pubkey -in tls.crt")
	oldKey, oldClient := a.run(publicKey, a.desk), a.desk.Read("app.crt")

	a.rotateCertificate(a.read(operationsPage+"#rotate-certificates"), "" /* newNames */)
	a.issueClientCertificate(a.read(operationsPage + "#issue-a-certificate"))

	newKey := a.run(publicKey, a.desk)
	require.NotEqual(a.t, oldKey, newKey)
	require.NotEqual(a.t, oldClient, a.desk.Read("app.crt"))
	a.writeAsClient()
	a.desk.Write("served.pem", newKey)
	for _, h := range a.members {
		a.run(a.curl("app", h, 2379, "/version")+" --pinnedpubkey served.pem", a.desk)
	}
	printed := a.run(inSecrets("openssl x509 -noout -enddate -in tls.crt"), a.desk)
	expiry, err := time.Parse("notAfter=Jan _2 15:04:05 2006 MST\n", printed)
	require.NoError(a.t, err)
	table := a.awaitHealthy()
	require.Equal(a.t, len(a.members), strings.Count(table, expiry.Format(time.DateOnly)), table)
}

// curl returns a command that requests a path from a member, with the files HOLDER.crt and HOLDER.key.
func (a *admin) curl(holder string, h *lab.Host, port int, path string) string {
	return fmt.Sprintf("curl -sS --http1.1 --fail-with-body --cacert ca.crt --cert %s.crt --key %[1]s.key %s%s", holder, a.url(h, port), path)
}

// addName moves a member to a name that the first certificate did not include.
func (a *admin) addName() {
	a.rotateCertificate(a.read(operationsPage+"#change-a-members-name-or-address").Follow("#rotate-certificates"), exampleNewName)
	a.spares[1].Name = strings.TrimSuffix(exampleNewName, ".example.org")
	a.moveMember()
	a.writeAsClient()
}

// replaceLeakedKey follows "Replace the CA". The client must be able to write through every member after each step.
func (a *admin) replaceLeakedKey() {
	restart := func() {
		for _, h := range a.members {
			a.run("systemctl restart etcd", h)
			a.awaitHealthy()
			a.writeAsClient()
		}
	}
	// etcd accepts a peer's certificate only from an address that its names resolve to.
	prober := a.members[0]
	a.run("cp -r "+secretsFolder+" leaked", a.desk)
	a.copyFiles("leaked ca.crt", a.desk, prober)
	var withOldKeys []string
	for _, h := range a.members {
		withOldKeys = append(withOldKeys,
			a.curl("leaked/tls", h, 2380, "/members"), a.curl("leaked/tls", h, 2379, "/version"), a.curl("leaked/app", h, 2379, "/version"))
	}
	a.run(strings.Join(withOldKeys, "\n"), prober)

	steps := a.read(operationsPage + "#replace-the-ca")
	a.run(steps.Block("new-ca"), a.desk)
	a.run(inSecrets("cat "+steps.Inline("new-ca.crt")+" >>../ca.crt"), a.desk)
	a.copySecrets("new-ca.crt", a.members...)
	a.run(steps.Block("trust"), a.members...)
	restart()
	a.installCertificate(steps.Follow("#rotate-certificates"))
	a.writeAsClient()
	a.issueClientCertificate(steps.Follow("#issue-a-certificate"))
	a.writeAsClient()
	a.run(steps.Block("distrust"), a.members...)
	restart()
	a.run("rm -r "+steps.Inline("etcd-secrets/old"), a.desk)

	a.copyFiles("ca.crt", a.desk, prober)
	for _, h := range a.members {
		a.run(a.curl("/etc/etcd/tls/tls", h, 2380, "/members"), prober)
	}
	for _, command := range withOldKeys {
		require.NotZero(a.t, a.try(command, prober).Status, command)
	}
	require.Equal(a.t, a.desk.Read("leaked/jwt.key"), a.desk.Read(secretsFolder+"/jwt.key"), "a later member must get the same JWT key")
}

// replaceJWTKey checks that no member accepts a token that the old key has signed. Like Patroni, it uses the HTTP gateway.
func (a *admin) replaceJWTKey() {
	a.run(a.read(clientsPage+"#patroni").Block("patroni-certificate"), a.desk)
	a.copySecrets("patroni.crt patroni.key", a.desk)
	logIn := func() string {
		password := strings.TrimSpace(a.run("cat /etc/etcd/root-password", a.members[0]))
		login := fmt.Sprintf(` -d '{"name": "root", "password": %q}'`, password)
		return a.find(`"token":"([^"]+)"`, a.await(a.curl("patroni", a.members[0], 2379, "/v3/auth/authenticate")+login, a.desk))
	}
	read := func(h *lab.Host, token string) string {
		return a.curl("patroni", h, 2379, "/v3/kv/range") + ` -d '{"key": "AA=="}' -H 'Authorization: ` + token + "'"
	}
	oldToken := logIn()
	a.await(read(a.members[1], oldToken), a.desk)

	steps := a.read(operationsPage + "#replace-the-ca").Follow("#replace-the-jwt-key")
	a.run(steps.Block("new-jwt-key"), a.desk)
	a.copySecrets(steps.Inline("jwt.key"), a.members...)
	a.run(steps.Block("jwt-key"), a.members...)
	a.restartInTurn()

	newToken := logIn()
	for _, h := range a.members {
		a.await(read(h, newToken), a.desk)
		require.Contains(a.t, a.try(read(h, oldToken), a.desk).Stdout, "invalid auth token", h.Name)
	}
	a.writeAsClient()
}

func (a *admin) turnOnAuthentication() {
	steps := a.read(operationsPage + "#turn-on-authentication")
	first := a.members[0]
	a.run("echo correct horse | install -m 0640 -g etcd /dev/stdin /etc/etcd/root-password", a.members...)
	a.run(steps.Block("password"), a.members...)

	tokens := steps.Follow("clients.md#authentication")
	a.run(span(a.t, tokens.Follow("install-systemd.md#use-your-own-ca").Page, "openssl ecparam"), a.desk)
	a.copyFiles("jwt.key", a.desk, a.members...)
	a.run("install -m 0640 -g etcd jwt.key /etc/etcd/tls/", a.members...)
	a.setEtcd(tokens.Block("etcd"), a.members...)
	a.restartInTurn()

	const users = "install-systemd.md#authentication"
	beforeEnabling, _, _ := strings.Cut(steps.Text, steps.Block("auth"))
	require.Contains(a.t, beforeEnabling, users, "a client without a user loses access")
	a.run(a.asEtcdRoot(steps.Follow(users).Block("users")), first)
	a.run(steps.Block("auth"), first)
	a.run(steps.Block("auth"), first) // The page promises that this is safe.
	a.auth = true
	a.wantLoginRequired()
	a.writeAsClient()
}

// wantLoginRequired checks that the members' certificate alone no longer reads keys.
func (a *admin) wantLoginRequired() {
	result := a.try(a.asEtcdRoot("unset ETCDCTL_USER; etcdctl get key"), a.members[0])
	require.Contains(a.t, result.Stderr, "permission denied")
}

func (a *admin) changePassword() {
	if !a.auth {
		a.t.Skip("this setup has no authentication")
	}
	steps := a.read(operationsPage + "#change-roots-password")
	const password = "battery-staple"
	a.appendTo(steps.Inline("new-password"), password, a.members...)
	oldPassword := a.run("cat /etc/etcd/root-password", a.members[0])
	install := a.asEtcdRoot(steps.Block("new-password"))
	a.wantRefusal(install, a.members[0]) // etcd still has the old password.
	a.run(a.asEtcdRoot(steps.Block("passwd")), a.members[0])
	a.run(install, a.members...)
	a.wantRefusal(install, a.members[0])
	require.Equal(a.t, oldPassword, a.run("cat /etc/etcd/root-password.old", a.members[0]))
	a.run(steps.Follow("backup.md#save-a-snapshot").Block("save"), a.members[1])

	a.run(a.asEtcdRoot("ETCDCTL_USER=root:"+password+" etcdctl user list"), a.members[0])
	withOld := a.try(a.asEtcdRoot(`ETCDCTL_USER="root:$(cat /etc/etcd/root-password.old)" etcdctl user list`), a.members[0])
	require.Contains(a.t, withOld.Stderr, "authentication failed")
}

func (a *admin) resetLostPassword() {
	steps := a.read(operationsPage + "#a-lost-root-password")
	a.run("echo forgotten >"+steps.Inline("/etc/etcd/root-password"), a.members...)
	a.run(steps.Inline("etcdinit cert client root"), a.desk)
	a.copySecrets("root.crt root.key", a.members[0])

	change := steps.Follow("#change-roots-password")
	a.appendTo(change.Inline("new-password"), "found-again", a.members...)
	const withCertificate = "unset ETCDCTL_USER; ETCDCTL_CERT=root.crt ETCDCTL_KEY=root.key\n"
	a.run(a.asEtcdRoot(withCertificate+change.Block("passwd")), a.members[0])
	a.run(a.asEtcdRoot(change.Block("new-password")), a.members...)
}
