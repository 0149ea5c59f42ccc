package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/etcdinit/etcdinit/internal/app/systemd"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// Values of --feed.
const (
	feedAuto = "auto"
	feedOff  = "off"
)

// skipVerify is etcdctl's flag that accepts any server certificate.
const skipVerify = "insecure-skip-tls-verify"

// readJoin reads what an empty disk does if its cluster is running.
func (o *startOptions) readJoin(cfg *agent.Config) error {
	cfg.IfRunning = decision.IfRunning(cmp.Or(o.ifRunning, string(decision.Refuse)))
	cfg.ReplaceAfter = o.replaceAfter
	var errs []error
	switch cfg.IfRunning {
	case decision.Refuse, decision.Join, decision.Replace:
	default:
		errs = append(errs, fmt.Errorf("--if-running %q is not refuse, join or replace", cfg.IfRunning))
	}
	switch o.feed {
	case "", feedAuto:
	case feedOff:
		cfg.NoCopy = true
	default:
		errs = append(errs, fmt.Errorf("--feed %q is not auto or off", o.feed))
	}
	if cfg.ReplaceAfter < 0 {
		errs = append(errs, fmt.Errorf("--replace-after %s is negative", cfg.ReplaceAfter))
	}
	return errors.Join(errs...)
}

// prepareJoin sets cfg.Connect, and returns the check that must pass before that is used. The check
// reads the password, which may be delivered after the run has started.
func (a *app) prepareJoin(o *accessOptions, cfg *agent.Config) func(context.Context) error {
	var access *etcdclient.Access
	cfg.Connect = func(endpoints []string, dial etcdclient.DialFunc) (etcdclient.Cluster, error) {
		return access.Connect(endpoints, dial)
	}
	etcd, replaces, timeout, replaceAfter := cfg.Etcd, cfg.IfRunning == decision.Replace, cfg.Timeout, cfg.ReplaceAfter
	return func(ctx context.Context) error {
		if replaces && timeout > 0 && timeout <= replaceAfter {
			return usageWithHints(fmt.Sprintf("--timeout %s ends before --replace-after %s has passed", timeout, replaceAfter),
				"raise --timeout or set it to 0 (no limit); otherwise no member is ever replaced")
		}
		if access == nil {
			read, err := a.access(ctx, o, etcd)
			if err != nil {
				return usage(err)
			}
			access = &read
		}
		if replaces {
			return systemd.Current(a.lookupEnv).CheckStartTimeout(ctx, replaceAfter)
		}
		return nil
	}
}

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
	access := etcdclient.AccessOf(etcd.ClientTLS, etcd.ClientListeners())
	access.MetricsListeners = etcd.MetricsListeners()
	access.CAFile = cmp.Or(given("cacert", o.caFile), access.CAFile)
	cert := given("cert", o.certFile)
	key := given("key", o.keyFile)
	if cert != "" || key != "" {
		access.CertFile, access.KeyFile = cert, key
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
