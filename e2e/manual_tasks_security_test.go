//go:build e2e

package e2e

import (
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

func (a *admin) renewCertificates() {
	if !a.tls || a.selfSigned {
		a.t.Skip("this setup has no certificates to renew")
	}
	renew := a.read(operationsPage + "#rotate-certificates").Block("renew")
	a.run(a.fill(renew, "-days 365", "-days 1"), a.desk) // This stands for the year that has passed.
	a.installCertificates()
	require.Zero(a.t, a.daysLeft("app.crt"))
	require.Zero(a.t, a.daysLeft("tls.crt"))

	a.run(renew, a.desk)
	a.installCertificates()

	a.writeAsClient()
	require.Greater(a.t, a.daysLeft("app.crt"), 360)
	require.Greater(a.t, a.daysLeft("tls.crt"), 360)
	table := a.awaitHealthy()
	expiry := a.expiry("tls.crt").Format(time.DateOnly)
	require.Equal(a.t, len(a.members), strings.Count(table, expiry), "members that serve the new certificate:\n%s", table)
}

func (a *admin) expiry(certificate string) time.Time {
	printed := a.run("openssl x509 -noout -enddate -in "+certificate, a.desk)
	expiry, err := time.Parse("notAfter=Jan _2 15:04:05 2006 MST\n", printed)
	require.NoError(a.t, err)
	return expiry
}

func (a *admin) daysLeft(certificate string) int {
	return int(time.Until(a.expiry(certificate)) / (24 * time.Hour))
}

func (a *admin) installCertificates() {
	a.copyFiles("tls.crt tls.key", a.desk, a.members...)
	a.run(a.read(operationsPage+"#rotate-certificates").Block("certificate"), a.members...)
}

func (a *admin) changeCA() {
	steps := a.read(operationsPage + "#replace-the-ca")
	renew := steps.Follow("#rotate-certificates").Block("renew")
	a.run("openssl req -x509 -newkey rsa:2048 -noenc -days 999 -subj /CN=new -keyout new-ca.key -out new-ca.crt", a.desk)
	a.copyFiles("new-ca.crt", a.desk, a.members...)
	a.run(steps.Block("trust"), a.members...)
	a.restartInTurn()

	// At first, the reader forgets the new key. That must not damage any certificate.
	a.run("cp new-ca.crt ca.crt", a.desk)
	before := a.run("cat *.crt", a.desk)
	require.NotZero(a.t, a.try(renew, a.desk).Status)
	require.Equal(a.t, before, a.run("cat *.crt", a.desk))

	a.run("cp new-ca.key ca.key", a.desk)
	a.run(renew, a.desk)
	require.Greater(a.t, a.daysLeft("new-ca.crt"), 365)
	a.installCertificates()

	a.run(steps.Block("distrust"), a.members...)
	a.restartInTurn()
	a.writeAsClient()
}

func (a *admin) turnOnAuthentication() {
	steps := a.read(operationsPage + "#turn-on-authentication")
	first := a.members[0]
	a.run("echo correct horse | install -m 0640 -g etcd /dev/stdin /etc/etcd/root-password", a.members...)
	a.run(steps.Block("password"), a.members...)

	a.run("openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out jwt.key", a.desk)
	a.copyFiles("jwt.key", a.desk, a.members...)
	a.run("install -D -m 0640 -g etcd jwt.key /etc/etcd/tls/jwt.key", a.members...)
	a.setEtcd(steps.Follow("clients.md#authentication").Block("etcd"), a.members...)
	a.restartInTurn()

	a.run(steps.Block("auth"), first)
	a.run(steps.Block("auth"), first) // The page promises that this is safe.
	a.auth = true
	a.wantLoginRequired()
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
}

func (a *admin) resetLostPassword() {
	steps := a.read(operationsPage + "#a-lost-root-password")
	a.run("echo forgotten >"+steps.Inline("/etc/etcd/root-password"), a.members...)
	issue := steps.Follow("clients.md#kube-apiserver").Block("apiserver-certificate")
	issue = a.fill(issue, "/CN=kube-apiserver", steps.Inline("/CN=root"))
	a.run(a.fill(issue, "apiserver-etcd-client", "root"), a.desk)
	a.copyFiles("root.crt root.key", a.desk, a.members[0])

	change := steps.Follow("#change-roots-password")
	a.appendTo(change.Inline("new-password"), "found-again", a.members...)
	const withCertificate = "unset ETCDCTL_USER; ETCDCTL_CERT=root.crt ETCDCTL_KEY=root.key\n"
	a.run(a.asEtcdRoot(withCertificate+change.Block("passwd")), a.members[0])
	a.run(a.asEtcdRoot(change.Block("new-password")), a.members...)
}
