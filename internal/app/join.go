package app

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/agent"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
)

// Values of --feed.
const (
	feedAuto = "auto"
	feedOff  = "off"
)

// skipVerify is etcdctl's flag that accepts any server certificate.
const skipVerify = "insecure-skip-tls-verify"

// joinConfig reads the settings for a cluster that already runs.
func (a *app) joinConfig(c *cli.Context, cfg *agent.Config) error {
	cfg.IfRunning = decision.IfRunning(cmp.Or(c.String("if-running"), string(decision.Refuse)))
	cfg.ReplaceAfter = c.Duration("replace-after")
	cfg.RequireMark, cfg.EtcdVersion = c.String("require-mark"), c.String("etcd-version")
	var errs []error
	switch cfg.IfRunning {
	case decision.Refuse, decision.Join, decision.Replace:
	default:
		errs = append(errs, fmt.Errorf("--if-running %q is not refuse, join or replace", cfg.IfRunning))
	}
	switch feed := c.String("feed"); feed {
	case "", feedAuto:
	case feedOff:
		cfg.NoCopy = true
	default:
		errs = append(errs, fmt.Errorf("--feed %q is not auto or off", feed))
	}
	if cfg.ReplaceAfter < 0 {
		errs = append(errs, fmt.Errorf("--replace-after %s is negative", cfg.ReplaceAfter))
	}
	if cfg.IfRunning == decision.Replace && cfg.Timeout > 0 && cfg.Timeout <= cfg.ReplaceAfter {
		errs = append(errs, usageWithHints(
			fmt.Sprintf("--timeout %s ends before --replace-after %s has passed", cfg.Timeout, cfg.ReplaceAfter),
			"raise --timeout or set it to 0 (no limit); otherwise no member is ever replaced"))
	}
	if mark := cfg.RequireMark; mark == "." || mark == ".." || mark != "" && filepath.Base(mark) != mark {
		errs = append(errs, fmt.Errorf("--require-mark %q must be the name of a file, without a path", cfg.RequireMark))
	}
	access, err := a.access(c, cfg.Etcd)
	errs = append(errs, err)
	cfg.Commands.Access, cfg.Connect = access, access.Connect
	if err := errors.Join(errs...); err != nil {
		return usage(err)
	}
	if cfg.IfRunning == decision.Replace {
		return a.checkUnit(c.Context, a.unit(), cfg.ReplaceAfter)
	}
	return nil
}

// access returns how to reach the client ports of a running cluster: by the command's own flags,
// if it has them, then by ETCDINIT_*, then by etcdctl's ETCDCTL_*, then by etcd's own client
// TLS section.
func (a *app) access(c *cli.Context, etcd *etcdconf.Config) (etcdclient.Access, error) {
	given := func(name string) string {
		value, _ := a.accessSetting(c, name)
		return value
	}
	access := etcdclient.AccessOf(etcd.ClientTLS, etcd.ClientListeners())
	access.CAFile = cmp.Or(given("cacert"), access.CAFile)
	if cert, key := given("cert"), given("key"); cert != "" || key != "" {
		access.CertFile, access.KeyFile = cert, key
	}
	if (access.CertFile == "") != (access.KeyFile == "") {
		return access, usageWithHints("only one of the client certificate and its key is set",
			"set both ETCDINIT_CERT and ETCDINIT_KEY (or ETCDCTL_CERT and ETCDCTL_KEY)")
	}
	unchecked, err := strconv.ParseBool(cmp.Or(given(skipVerify), "false"))
	if err != nil {
		return access, usageWithHints(fmt.Sprintf("%s is %q, but must be true or false", skipVerify, given(skipVerify)),
			"correct ETCDINIT_INSECURE_SKIP_TLS_VERIFY or ETCDCTL_INSECURE_SKIP_TLS_VERIFY")
	}
	access.Insecure = access.Insecure || unchecked
	err = a.readLogin(c, &access)
	return access, err
}
