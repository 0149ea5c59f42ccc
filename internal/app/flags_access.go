package app

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/setup"
)

// skipVerify is etcdctl's flag that accepts any server certificate.
const skipVerify = "insecure-skip-tls-verify"

// accessOptions specify how to reach a running cluster. The credentials have no fields. They are read from the
// resolved settings, because a command without these flags still has their variables.
type accessOptions struct {
	urls cli.StringSlice
}

// flags returns the flags, which have etcdctl's names. endpoints is the help for --endpoints.
func (o *accessOptions) flags(endpoints string) []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name: "endpoints", Destination: &o.urls,
			Usage: endpoints, EnvVars: []string{"ETCDINIT_ENDPOINTS", "ETCDCTL_ENDPOINTS"},
		},
		&cli.StringFlag{
			Name: "cacert", EnvVars: []string{"ETCDINIT_CACERT"},
			Usage: "CA `FILE` for verifying the members' client ports (default: from etcd's client TLS settings)",
		},
		&cli.StringFlag{
			Name: "cert", EnvVars: []string{"ETCDINIT_CERT"},
			Usage: "client certificate `FILE` (default: from etcd's client TLS settings)",
		},
		&cli.StringFlag{
			Name: "key", EnvVars: []string{"ETCDINIT_KEY"},
			Usage: "key `FILE` for the client certificate (default: from etcd's client TLS settings)",
		},
		&cli.StringFlag{
			Name: "user", EnvVars: []string{"ETCDINIT_USER"},
			Usage: "log in as `NAME[:PASSWORD]` if authentication is enabled",
		},
		&cli.StringFlag{
			Name: "password", EnvVars: []string{"ETCDINIT_PASSWORD"},
			Usage: "the user's `PASSWORD`; if it is set, the whole value of --user is the user name",
		},
		&cli.StringFlag{
			Name: "password-file", Usage: "read the password from `FILE`; --user then defaults to root",
			EnvVars: []string{"ETCDINIT_PASSWORD_FILE"},
		},
		&cli.BoolFlag{
			Name: skipVerify, Usage: "do not verify certificates on the client ports (unsafe: anyone can impersonate a member)",
			EnvVars: []string{"ETCDINIT_INSECURE_SKIP_TLS_VERIFY", "ETCDCTL_INSECURE_SKIP_TLS_VERIFY"},
		},
	}
}

// endpoints returns the endpoints that were given.
func (o *accessOptions) endpoints() []string { return withoutEmpty(o.urls.Value()) }

// readAccess is accessSettings with the password from its file.
func (a *app) readAccess(ctx context.Context, etcd *etcdconf.Config) (etcdclient.Access, error) {
	access, err := a.accessSettings(etcd)
	if err == nil && access.PasswordFile != "" {
		access.Password, err = readPassword(ctx, access.PasswordFile)
	}
	return access, err
}

// accessSettings returns how to reach the client ports of a running cluster: by the command's own flags,
// if it has them, then by ETCDINIT_*, then by etcdctl's ETCDCTL_*, then by etcd's own client
// TLS section.
func (a *app) accessSettings(etcd *etcdconf.Config) (etcdclient.Access, error) {
	given := func(name string) string { return a.settings.Get(name).Value }
	access := setup.ClientAccess(etcd)
	access.CAFile = cmp.Or(given("cacert"), access.CAFile)
	cert := given("cert")
	key := given("key")
	if cert != "" || key != "" {
		access.CertFile = cert
		access.KeyFile = key
	}
	if (access.CertFile == "") != (access.KeyFile == "") {
		return access, exit.UsageWithHints("only one of the client certificate and its key is set",
			"set both ETCDINIT_CERT and ETCDINIT_KEY (or ETCDCTL_CERT and ETCDCTL_KEY)")
	}
	skip := given(skipVerify)
	unchecked, err := strconv.ParseBool(cmp.Or(skip, "false"))
	if err != nil {
		return access, exit.UsageWithHints(fmt.Sprintf("%s is %q, but must be true or false", skipVerify, skip),
			"correct ETCDINIT_INSECURE_SKIP_TLS_VERIFY or ETCDCTL_INSECURE_SKIP_TLS_VERIFY")
	}
	access.Insecure = access.Insecure || unchecked
	err = readLogin(&a.settings, &access)
	return access, err
}
