//go:build e2e

package e2e

import (
	"encoding/base64"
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
	a.installCertificate(steps, steps.Block("certificate"))
}

// installCertificate tries the members' certificate on one member before it installs it on the others.
func (a *admin) installCertificate(steps *pagetest.Section, install string) {
	a.copySecrets("tls.crt tls.key", a.members...)
	a.run(install, a.members[0])
	a.await(steps.Inline("etcdinit members"), a.members[1])
	a.run(install, a.members[1:]...)
}

// tryCertificateWithoutNames checks that the trial on one member detects a certificate that would lock out the clients.
func (a *admin) tryCertificateWithoutNames() {
	steps := a.read(operationsPage + "#rotate-certificates")
	first := a.members[0]
	a.run("mv etcd-secrets/tls.crt good.crt; etcdinit cert members "+exampleNewName, a.desk)
	a.copySecrets("tls.crt tls.key", first)
	a.run(steps.Block("certificate"), first)

	trial := a.try(steps.Inline("etcdinit members"), a.members[1])

	require.NotZero(a.t, trial.Status, output(trial))
	require.Contains(a.t, output(trial), "add that name to the member's certificate")
	a.run("mv good.crt etcd-secrets/tls.crt", a.desk)
	a.rotateCertificate(steps, "" /* newNames */)
	a.writeAsClient()
}

// replaceCAWithoutSecrets follows "Replace the CA" after the loss of etcd-secrets.
func (a *admin) replaceCAWithoutSecrets() {
	steps := a.read(operationsPage + "#replace-the-ca")
	a.run("rm -r "+secretsFolder, a.desk)
	added := a.try(a.read(operationsPage+"#rotate-certificates").Block("member-names"), a.desk)
	require.Contains(a.t, added.Stderr, `"Replace the CA"`)

	a.run(steps.Follow("install-systemd.md#without-etcd-secrets").Block("secrets-directory"), a.desk)
	files := "tar -c -C " + steps.Inline("/etc/etcd/tls") + " . -C /etc/etcd " + steps.Inline("root-password")
	a.desk.Write("member.tar", a.run(files, a.members[0]))
	a.run("tar -xf member.tar --no-overwrite-dir -C "+secretsFolder, a.desk)
	a.replaceCA()

	issue := a.fill(steps.Follow("#issue-a-certificate").Block("issue"), "app", "patroni")
	a.run(issue+" "+steps.Inline("--no-common-name"), a.desk)
	require.NotContains(a.t, a.run(inSecrets("openssl x509 -noout -subject -in patroni.crt"), a.desk), "CN")
}

// replaceExpiredCA follows "Replace the CA" after the CA has expired and the members have lost their connections.
func (a *admin) replaceExpiredCA() {
	a.run(inSecrets("openssl x509 -in ca.crt -key ca.key -days -1 -out expired.crt; mv expired.crt ca.crt"), a.desk)
	a.copySecrets("ca.crt", a.members...)
	a.run("systemctl stop etcd; cp ca.crt /etc/etcd/tls/; systemctl start --no-block etcd", a.members...)

	steps := a.read(operationsPage + "#replace-the-ca")
	a.run(steps.Block("new-ca"), a.desk)
	a.copySecrets("new-ca.crt", a.members...)
	a.run(steps.Block("trust"), a.members...)
	a.run(steps.Inline("systemctl restart --no-block etcd"), a.members...)
	require.NotZero(a.t, a.try(steps.Inline("etcdinit members"), a.members[0]).Status)
	a.copySecrets("tls.crt tls.key", a.members...)
	a.run(steps.Block("new-certificate"), a.members...)
	a.awaitHealthy()
	a.issueClientCertificate(steps.Follow("#issue-a-certificate"))
	a.run(steps.Block("distrust"), a.members...)
	a.restartInTurn()
	a.run("rm -r "+steps.Inline("etcd-secrets/old"), a.desk)
	a.writeAsClient()
}

// lockOutLeakedClient follows "A leaked client key", up to the replacement of the CA.
func (a *admin) lockOutLeakedClient() {
	steps := a.read(operationsPage + "#replace-the-ca").Follow("#a-leaked-client-key")
	write := a.read(installPage + "#connect-a-client").Block("client")
	a.run(write, a.desk)

	a.run(a.asEtcdRoot(steps.Block("new-user")), a.members[0])
	require.Contains(a.t, a.try(write, a.desk).Stderr, "permission denied")

	user := steps.Inline("app2")
	a.run(a.fill(steps.Follow("#issue-a-certificate").Block("issue"), "app", user), a.desk)
	a.copySecrets(user+".crt "+user+".key", a.desk)
	a.await(a.fill(write, " app.", " "+user+"."), a.desk)
}

// connectGatewayClient follows the link that "Authentication" has for clients of the HTTP gateway.
func (a *admin) connectGatewayClient() {
	steps := a.read(installPage + "#authentication").Follow("clients.md#clients-of-the-http-gateway")
	first := a.members[0]
	a.run(steps.Block("patroni-certificate"), a.desk)
	a.copySecrets("patroni.crt patroni.key", a.desk)
	a.run(a.asEtcdRoot(steps.Block("patroni-user")), first)

	login := fmt.Sprintf(` -d '{"name": "patroni", "password": %q}'`, strings.TrimSpace(first.Read(steps.Inline("patroni-password"))))
	token := a.find(`"token":"([^"]+)"`, a.await(a.curl("patroni", first, 2379, "/v3/auth/authenticate")+login, a.desk))
	key := base64.StdEncoding.EncodeToString([]byte(steps.Inline("/service/") + "key"))
	request := fmt.Sprintf(` -d '{"key": %q}' -H 'Authorization: %s'`, key, token)
	a.run(a.curl("patroni", first, 2379, "/v3/kv/put")+request, a.desk)
	require.Contains(a.t, a.try(a.curl("app", first, 2379, "/v3/kv/put")+request, a.desk).Stderr, "error: 400")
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

// replaceCA follows "Replace the CA". The client must be able to write through every member after each step.
func (a *admin) replaceCA() {
	restart := func() {
		for _, h := range a.members {
			a.run("systemctl restart etcd", h)
			a.awaitHealthy()
			a.writeAsClient()
		}
	}
	steps := a.read(operationsPage + "#replace-the-ca")
	a.run(steps.Block("new-ca"), a.desk)
	a.run(inSecrets("cat "+steps.Inline("new-ca.crt")+" >>../ca.crt"), a.desk)
	a.copySecrets("new-ca.crt", a.members...)
	a.run(steps.Block("trust"), a.members...)
	restart()
	a.installCertificate(steps, steps.Block("new-certificate"))
	a.writeAsClient()
	a.issueClientCertificate(steps.Follow("#issue-a-certificate"))
	a.writeAsClient()
	a.run(steps.Block("distrust"), a.members...)
	restart()
	a.run("rm -r "+steps.Inline("etcd-secrets/old"), a.desk)
}

// replaceLeakedKey checks that the old keys open no port after the CA is replaced.
func (a *admin) replaceLeakedKey() {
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

	a.replaceCA()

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
	a.run(a.read(clientsPage+"#clients-of-the-http-gateway").Block("patroni-certificate"), a.desk)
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
	tokens := steps.Follow("clients.md#authentication")
	a.run(span(a.t, tokens.Follow("install-systemd.md#use-your-own-ca").Page, "openssl ecparam"), a.desk)
	a.copyFiles("jwt.key", a.desk, a.members...)
	a.run("install -m 0640 -g etcd jwt.key /etc/etcd/tls/", a.members...)
	a.setEtcd(tokens.Block("etcd"), a.members...)
	a.restartInTurn()

	enable := steps.Follow("install-systemd.md#authentication")
	a.run(a.asEtcdRoot(enable.Block("users")), first)
	a.run(enable.Block("root-password"), a.desk)
	a.installPassword(enable)
	a.run(enable.Block("auth"), first)
	a.run(enable.Block("auth"), first) // The page promises that this is safe.
	a.auth = true
	a.wantLoginRequired()
	a.writeAsClient()
}

// wantLoginRequired checks that the members' certificate alone no longer reads keys.
func (a *admin) wantLoginRequired() {
	result := a.try(a.asEtcdRoot("unset ETCDCTL_USER; etcdctl get key"), a.members[0])
	require.Contains(a.t, result.Stderr, "permission denied")
}

// wantBadPasswordsRefused pastes a block with files that etcdctl, etcdinit and the shell would not all read in the same way.
func (a *admin) wantBadPasswordsRefused(file, block string) {
	for _, format := range []string{
		``, `\n`, `the quick fox\n`, `word \n`, ` word\n`, `tab\tword`, `word\r\n`, `word\nword\n`, `\nword\n`, `word\n \n`,
		`\xef\xbb\xbfbom\n`, `no-break\xc2\xa0space\n`, `wide\xe3\x80\x80space\n`, `latin-1-\xfc\n`, `\xff\xfeu\0t\0f\0`, `n\0ul\n`,
	} {
		a.wantRefusal(fmt.Sprintf("printf '%s' >%s\n%s", format, file, block), a.members[0])
	}
}

func (a *admin) changePassword() {
	if !a.auth {
		a.t.Skip("this setup has no authentication")
	}
	steps := a.read(operationsPage + "#change-roots-password")
	a.wantBadPasswordsRefused(steps.Inline("new-password"), a.asEtcdRoot(steps.Block("passwd")))
	a.run(a.asEtcdRoot("etcdctl user list")+"; rm new-password", a.members[0])
	const password = "battery-staple:%ü"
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
	a.run(a.asEtcdRoot(steps.Block("root-certificate")+"\n"+change.Block("passwd")+"\n"+change.Block("new-password")), a.members[0])
	a.run(a.asEtcdRoot(change.Block("new-password")), a.members[1:]...)
}
