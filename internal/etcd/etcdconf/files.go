package etcdconf

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/tlsutil"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/auth"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/fsaccess"
	"github.com/etcdinit/etcdinit/internal/base/smallfile"
)

// CheckFiles refuses TLS files and JWT keys with which etcd does not start: files that are missing,
// do not match, or have the wrong content. If etcd runs as another user (user is not negative), it also
// refuses files that this user cannot read.
func (c *Config) CheckFiles(user int) error {
	for _, side := range []struct {
		tls    TLS
		prefix string
		used   bool
	}{
		{c.PeerTLS, "peer-", c.PeerTLS.CertFile != ""},
		{c.ClientTLS, "", c.ClientTLS.CertFile != "" && slices.ContainsFunc(c.ListenClientURLs, isHTTPS)},
	} {
		if !side.used {
			continue
		}
		files := map[string]string{
			"cert-file": side.tls.CertFile, "key-file": side.tls.KeyFile, "client-cert-file": side.tls.ClientCertFile,
			"client-key-file": side.tls.ClientKeyFile, "trusted-ca-file": side.tls.TrustedCAFile,
		}
		for _, name := range sortedKeys(files) {
			if err := readable(files[name], user); err != nil {
				return invalid(c.place(side.prefix+name), err)
			}
		}
		for _, pair := range []string{"", "client-"} {
			cert, key := files[pair+"cert-file"], files[pair+"key-file"]
			if cert == "" || key == "" {
				continue
			}
			if _, err := tls.LoadX509KeyPair(cert, key); err != nil {
				return invalid(fmt.Sprintf("%s is %s, %s is %s",
					c.place(side.prefix+pair+"cert-file"), cert, c.place(side.prefix+pair+"key-file"), key), err)
			}
		}
		if _, err := side.tls.info().ServerConfig(); err != nil { // etcd's own check
			return invalid(c.place(side.prefix+"cert-file")+": etcd does not start with this certificate and the other TLS settings next to it", err)
		}
		if ca := side.tls.TrustedCAFile; ca != "" {
			if pem, err := smallfile.Read(ca); err != nil || !x509.NewCertPool().AppendCertsFromPEM(pem) {
				return invalid(c.place(side.prefix+"trusted-ca-file")+": "+ca+" holds no certificate", err)
			}
			if _, err := tlsutil.NewCertPool([]string{ca}); err != nil {
				return invalid(c.place(side.prefix+"trusted-ca-file")+": etcd cannot read everything in "+ca, err)
			}
		}
	}
	return c.checkJWT(user)
}

// checkJWT refuses an auth-token of the type jwt with which etcd does not start.
func (c *Config) checkJWT(user int) error {
	value := c.settings["auth-token"].value
	options, isJWT := strings.CutPrefix(value, "jwt,")
	if !isJWT {
		return nil
	}
	for option := range strings.SplitSeq(options, ",") {
		if name, path, _ := strings.Cut(option, "="); name == "priv-key" || name == "pub-key" {
			if _, err := os.Stat(filepath.Dir(path)); errors.Is(err, fs.ErrNotExist) {
				return nil // it may be mounted only in etcd's container, as in the Helm chart
			}
			if err := readable(path, user); err != nil {
				return invalid(c.place("auth-token")+": "+name, err)
			}
		}
	}
	if _, err := auth.NewTokenProvider(zap.NewNop(), value, nil, 0); err != nil { // etcd's own check
		return withHint(invalid(c.place("auth-token")+": etcd does not start with these JWT settings", err),
			"check that sign-method and ttl are valid, and that the keys are in PEM format and of that method's type")
	}
	return nil
}

// info has what etcd checks at its start, without the CAs.
func (t TLS) info() transport.TLSInfo {
	split := func(list string) []string {
		return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
	}
	return transport.TLSInfo{
		CertFile: t.CertFile, KeyFile: t.KeyFile, ClientCertFile: t.ClientCertFile, ClientKeyFile: t.ClientKeyFile,
		AllowedCNs: split(t.AllowedCN), AllowedHostnames: split(t.AllowedHostname),
	}
}

// readable reports why this process or etcd's user cannot read a file. It also enforces the size
// limit, so it must run before a library reads the file whole.
func readable(path string, user int) error {
	if path == "" {
		return nil
	}
	if _, err := smallfile.Read(path); err != nil {
		return err
	}
	if err := fsaccess.ClosedTo(path, user); err != nil {
		return fmt.Errorf("etcd's user %d cannot read it: %w", user, err)
	}
	return nil
}
