package etcdclient

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/crypto/bcrypt"

	"github.com/etcdinit/etcdinit/internal/base/smallfile"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/seed"
)

// maxBcryptCost limits the time for checking a password. etcd's default cost, 10, takes about 50 ms, and
// each further step doubles that.
const maxBcryptCost = 12

// Denial is why a cluster would reject an Access. The zero value means that it would not.
type Denial struct {
	Cause string
	// OnlyChanges means that the members can be listed, but not changed.
	OnlyChanges bool
}

// Denial predicts the other members' answer to a membership change. It sends no request. The members
// are assumed to have this node's configuration, and the users in its database. What cannot be read
// counts as accepted.
func (a Access) Denial(etcd *etcdconf.Config) Denial {
	user := a.User
	listeners := etcd.PublicListeners()
	plain := slices.ContainsFunc(listeners, func(l etcdconf.Listener) bool { return l.Scheme != "https" })
	if len(listeners) > 0 && !plain {
		if err := a.predictHandshake(etcd.ClientTLS); err != nil {
			return Denial{Cause: tlsProblem(err, settings{}).Msg}
		}
	}
	hasTLS := slices.ContainsFunc(listeners, func(l etcdconf.Listener) bool { return l.Scheme == "https" })
	if a.Password == "" && hasTLS && etcd.ClientTLS.ClientCertAuth {
		if pair, err := a.keyPair(); err == nil {
			user = pair.Leaf.Subject.CommonName
		}
	}
	account, err := seed.ReadAccount(etcd.DataDir, user)
	if err != nil {
		return Denial{}
	}
	if err := a.predictLogin(user, account); err != nil {
		identified := errors.Is(err, rpctypes.ErrUserNotFound) || errors.Is(err, rpctypes.ErrPermissionDenied)
		return Denial{Cause: userProblem(err).Msg, OnlyChanges: identified}
	}
	return Denial{}
}

// predictLogin returns the error with which etcd would answer this user's membership change.
func (a Access) predictLogin(user string, account seed.Account) error {
	switch {
	case !account.Required:
		return nil
	case user == "":
		return rpctypes.ErrUserEmpty
	case a.Password != "" && wrongPassword(account.PasswordHash, a.Password):
		return rpctypes.ErrAuthFailed
	case !account.Exists:
		return rpctypes.ErrUserNotFound
	case !slices.Contains(account.Roles, Root):
		return rpctypes.ErrPermissionDenied
	}
	return nil
}

func wrongPassword(hash []byte, password string) bool {
	if cost, err := bcrypt.Cost(hash); err == nil && cost > maxBcryptCost {
		return false
	}
	return bcrypt.CompareHashAndPassword(hash, []byte(password)) != nil
}

// predictHandshake returns the error of a TLS handshake with an etcd that has these settings. Host names
// are not compared, because each member may have a certificate of its own.
func (a Access) predictHandshake(server etcdconf.TLS) error {
	conf, err := a.tlsConfig("")
	if err != nil {
		return err
	}
	if !a.Insecure { // without RootCAs, the system's roots count
		theirs, err := Access{CertFile: server.CertFile, KeyFile: server.KeyFile}.keyPair()
		if err == nil {
			if err := verifyChain(theirs, conf.RootCAs, x509.ExtKeyUsageServerAuth); err != nil {
				return err
			}
		}
	}
	if server.TrustedCAFile == "" { // etcd requires a certificate whenever it has a CA for clients
		return nil
	}
	if a.CertFile == "" {
		return &rejectedError{alert: errors.New("no certificate")}
	}
	ours, err := a.keyPair()
	if err != nil {
		return err
	}
	trusted := x509.NewCertPool()
	if data, err := smallfile.Read(server.TrustedCAFile); err == nil && trusted.AppendCertsFromPEM(data) {
		if err := verifyChain(ours, trusted, x509.ExtKeyUsageClientAuth); err != nil {
			return &rejectedError{alert: err, certFile: a.CertFile, cert: ours.Leaf}
		}
	}
	return nil
}

func verifyChain(pair tls.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) error {
	opts := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}}
	for _, raw := range pair.Certificate[1:] {
		if cert, err := x509.ParseCertificate(raw); err == nil {
			opts.Intermediates.AddCert(cert)
		}
	}
	_, err := pair.Leaf.Verify(opts)
	return err
}
