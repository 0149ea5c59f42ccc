package app

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/flagname"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/start/setup"
)

// skipVerify is etcdctl's flag that accepts any server certificate.
const skipVerify = "insecure-skip-tls-verify"

// accessOptions say how to reach a running cluster. A command without these flags still has their
// variables: see accessSettings.
type accessOptions struct {
	urls         cli.StringSlice
	caFile       string
	certFile     string
	keyFile      string
	user         string
	password     string
	passwordFile string
	skipVerify   *bool // It is nil if the command lacks the flag.
}

// flags returns the flags that fill o, with etcdctl's names. endpoints is the help for --endpoints.
func (o *accessOptions) flags(endpoints string) []cli.Flag {
	o.skipVerify = new(bool)
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name: "endpoints", Destination: &o.urls,
			Usage: endpoints, EnvVars: []string{"ETCDINIT_ENDPOINTS", "ETCDCTL_ENDPOINTS"},
		},
		&cli.StringFlag{
			Name: "cacert", Destination: &o.caFile,
			Usage: "CA `FILE` for the client ports (default: etcd's own)", EnvVars: []string{"ETCDINIT_CACERT"},
		},
		&cli.StringFlag{
			Name: "cert", Destination: &o.certFile,
			Usage: "client certificate `FILE` (default: etcd's own)", EnvVars: []string{"ETCDINIT_CERT"},
		},
		&cli.StringFlag{
			Name: "key", Destination: &o.keyFile,
			Usage: "key `FILE` of the client certificate (default: etcd's own)", EnvVars: []string{"ETCDINIT_KEY"},
		},
		&cli.StringFlag{
			Name: "user", Destination: &o.user,
			Usage: "`NAME[:PASSWORD]`, if the cluster has authentication on", EnvVars: []string{"ETCDINIT_USER"},
		},
		&cli.StringFlag{
			Name: "password", Usage: "`PASSWORD` of the user; with it, --user is only the name", EnvVars: []string{"ETCDINIT_PASSWORD"},
			Destination: &o.password,
		},
		&cli.StringFlag{
			Name: "password-file", Usage: "read the password from `FILE`; the default user is then root",
			EnvVars:     []string{"ETCDINIT_PASSWORD_FILE"},
			Destination: &o.passwordFile,
		},
		&cli.BoolFlag{
			Name: skipVerify, Usage: "accept any certificate at the client ports (unsafe: anyone can answer)",
			EnvVars:     []string{"ETCDINIT_INSECURE_SKIP_TLS_VERIFY", "ETCDCTL_INSECURE_SKIP_TLS_VERIFY"},
			Destination: o.skipVerify,
		},
	}
}

// endpoints returns the endpoints that were given.
func (o *accessOptions) endpoints() []string { return withoutEmpty(o.urls.Value()) }

// endpoints is accessOptions.endpoints for the code that runs before any command.
func endpoints(c *cli.Context) []string { return withoutEmpty(c.StringSlice("endpoints")) }

// access is accessSettings with the password from its file.
func (a *app) access(ctx context.Context, o *accessOptions, etcd *etcdconf.Config) (etcdclient.Access, error) {
	access, err := a.accessSettings(o, etcd)
	if err == nil && access.PasswordFile != "" {
		access.Password, err = readPassword(ctx, access.PasswordFile)
	}
	return access, err
}

// accessSettings returns how to reach the client ports of a running cluster: by the command's own flags,
// if it has them, then by ETCDINIT_*, then by etcdctl's ETCDCTL_*, then by etcd's own client
// TLS section.
func (a *app) accessSettings(o *accessOptions, etcd *etcdconf.Config) (etcdclient.Access, error) {
	given := func(name, flag string) string {
		value, _ := a.flagOrVariable(name, flag)
		return value
	}
	access := setup.ClientAccess(etcd)
	access.CAFile = cmp.Or(given("cacert", o.caFile), access.CAFile)
	cert := given("cert", o.certFile)
	key := given("key", o.keyFile)
	if cert != "" || key != "" {
		access.CertFile = cert
		access.KeyFile = key
	}
	if (access.CertFile == "") != (access.KeyFile == "") {
		return access, usageWithHints("only one of the client certificate and its key is set",
			"set both ETCDINIT_CERT and ETCDINIT_KEY (or ETCDCTL_CERT and ETCDCTL_KEY)")
	}
	var skipFlag string
	if o.skipVerify != nil {
		skipFlag = strconv.FormatBool(*o.skipVerify)
	}
	skip := given(skipVerify, skipFlag)
	unchecked, err := strconv.ParseBool(cmp.Or(skip, "false"))
	if err != nil {
		return access, usageWithHints(fmt.Sprintf("%s is %q, but must be true or false", skipVerify, skip),
			"correct ETCDINIT_INSECURE_SKIP_TLS_VERIFY or ETCDCTL_INSECURE_SKIP_TLS_VERIFY")
	}
	access.Insecure = access.Insecure || unchecked
	err = a.readLogin(o, &access)
	return access, err
}

// origin is where a setting comes from. A higher one wins.
type origin int

const (
	unset origin = iota
	fromEtcdctl
	fromVariable
	fromFlag
)

// flagOrVariable returns the value of a flag, or else its ETCDINIT_* or ETCDCTL_* variable.
func (a *app) flagOrVariable(name, value string) (string, origin) {
	ours := a.lookupEnv("ETCDINIT_" + flagname.ToVariable(name))
	theirs := a.lookupEnv("ETCDCTL_" + flagname.ToVariable(name))
	switch {
	case value != "" && (value != ours || a.onCommandLine(name)):
		return value, fromFlag
	case ours != "":
		return ours, fromVariable
	case theirs != "":
		return theirs, fromEtcdctl
	}
	return "", unset
}

// accessSetting is flagOrVariable for the code that runs before any command.
func (a *app) accessSetting(c *cli.Context, name string) (string, origin) {
	return a.flagOrVariable(name, c.String(name))
}
