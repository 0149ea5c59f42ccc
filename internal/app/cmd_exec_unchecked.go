package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/internal/start/handoff"
	"github.com/etcdinit/etcdinit/seed"
)

// markInterval is how often an unchecked start looks for the file of --require-mark.
const markInterval = 250 * time.Millisecond

// mayStartProxy reports whether etcd 3.4 or 3.5 would run as a v2 proxy. A directory with a member's
// data always starts that member.
func mayStartProxy(etcd *etcdconf.Config) bool {
	return !hasEntry(etcd.DataDir, "member") && (etcd.V2Proxy() || hasEntry(etcd.DataDir, "proxy"))
}

// execProxy replaces this process by a v2 proxy. An etcd of unknown version may ignore the setting and
// start a member, so that start is an unchecked one. No etcd starts a member in a proxy's directory.
func (a *app) execProxy(c *cli.Context, o *startOptions, etcd *etcdconf.Config, path string, command []string) error {
	if hasEtcdFlags(c) {
		return usageWithHints("a v2 proxy does not get the settings of etcd that are before --", "write them after --")
	}
	if o.etcdVersion == "" && !hasEntry(etcd.DataDir, "proxy") {
		return a.execUnchecked(c, o, etcd, "the proxy setting and an unknown version of etcd", path, command)
	}
	if err := checkListenSelf(o, etcd, "the proxy setting"); err != nil {
		return err
	}
	return replaceBy(c.Context, path, command, withoutCredentials(a.Environ))
}

// startsUnchecked reports whether etcd gets its command line as it is, because the member cannot be
// managed.
func startsUnchecked(c *cli.Context, o *startOptions, etcd *etcdconf.Config) bool {
	return etcd.Unmanaged() != "" && !o.discovery.hasSource(etcd) && !hasEtcdFlags(c)
}

// hasEtcdFlags reports whether settings of etcd are given before "--". etcd gets those only by a handoff.
func hasEtcdFlags(c *cli.Context) bool {
	file, flags, _ := etcdSettings(c, nil)
	return file != "" || len(flags) > 0
}

// execUnchecked replaces this process by an etcd that cannot be managed. obstacle names the reason.
func (a *app) execUnchecked(c *cli.Context, o *startOptions, etcd *etcdconf.Config, obstacle, path string, command []string) error {
	// etcd gets every value as it is. Only a setting that does not take effect is a mistake here.
	etcd.Objections = slices.DeleteFunc(etcd.Objections, func(o etcdconf.Objection) bool { return !o.Lost })
	missedRestore := a.missedRestore(c)
	etcd.Objections.Add(etcdconf.Tolerated, missedRestore)
	err := checkListenSelf(o, etcd, obstacle)
	if _, markerErr := o.volume.readMarker(); err == nil && cmp.Or(o.wrong.err(), markerErr) != nil {
		err = checkSwallowedFlag(c.Command.Flags, a.args)
	}
	if err == nil {
		err = a.checkEmptyUnchecked(c.Context, o, etcd, obstacle, missedRestore != nil)
	}
	if err != nil {
		a.openOutputs(c, o, command)
		return err
	}
	a.progress.Clear()
	a.warnOfObjections(etcd)
	a.warnOfStartDefrag(etcd)
	exit.Message{
		Msg:     "etcd starts unchecked, because etcdinit cannot manage a member with " + obstacle,
		Details: []string{exit.Detail("ignored", strings.Join(droppedFlags(c), ", "))},
		Note:    "There is no check for a lost disk or for damaged or foreign data, no replacement and no restore.",
	}.Warn(a.log)
	return replaceBy(c.Context, path, command, withoutCredentials(a.Environ))
}

// checkListenSelf refuses a start without a handoff if etcd would listen on all addresses in spite of
// --listen-self.
func checkListenSelf(o *startOptions, etcd *etcdconf.Config, obstacle string) error {
	if !o.listenSelf || len(etcd.WildcardURLs()) == 0 {
		return nil
	}
	return etcd.ListenSelfIgnored("etcdinit cannot manage an etcd with "+obstacle, "")
}

// warnOfStartDefrag warns if etcd would defragment at its start without the room for that.
func (a *app) warnOfStartDefrag(etcd *etcdconf.Config) {
	db, err := os.Stat(filepath.Join(etcd.DataDir, "member", "snap", "db"))
	if err != nil {
		return
	}
	// A builder without outputs cannot turn the setting off, and only warns.
	builder := handoff.Builder{Etcd: etcd, Warn: func(m exit.Message) { m.Warn(a.log) }}
	builder.SkipDefragWithoutRoom(&etcdconf.Handoff{}, db.Size())
}

// execUnparsed leaves a configuration file that cannot be parsed to etcd. The member has data, so an
// etcd that accepts the file starts no new cluster.
func (a *app) execUnparsed(c *cli.Context, cause error, path string, command []string) error {
	if c.Bool("listen-self") {
		return new(etcdconf.Config).ListenSelfIgnored(cause.Error(), "correct etcd's configuration file")
	}
	m := exit.Describe(cause)
	m.Details = append(m.Details, exit.Detail("ignored", strings.Join(droppedFlags(c), ", ")))
	m.Note = "etcd is likely to exit because of this. Otherwise it starts unchecked."
	m.Warn(a.log)
	return replaceBy(c.Context, path, command, withoutCredentials(a.Environ))
}

// droppedFlags returns the flags of this program that are set, and that an unchecked start ignores.
func droppedFlags(c *cli.Context) []string {
	var dropped []string
	for _, f := range new(startOptions).flags() {
		name := f.Names()[0]
		used := name == "require-mark" || name == "timeout" || name == "etcd-version"
		value := fmt.Sprint(c.Value(name))
		if c.IsSet(name) && !used && value != "" && value != "false" {
			dropped = append(dropped, "--"+name)
		}
	}
	return dropped
}

// checkEmptyUnchecked keeps an unchecked etcd from starting on an empty disk against a setting of
// this program, or after a mistake that may hide the data or the cluster.
func (a *app) checkEmptyUnchecked(ctx context.Context, o *startOptions, etcd *etcdconf.Config, obstacle string, missedRestore bool) error {
	_, volumeErr := o.volume.check()
	if err := errors.Join(o.wrong.err(), volumeErr); err != nil {
		if isEmpty(etcd) {
			return usage(err)
		}
		exit.Describe(err).Warn(a.log)
		return nil
	}
	if err := a.awaitMark(ctx, o, etcd); err != nil {
		return err
	}
	mistake := cmp.Or(etcd.Objections.Refusal(etcdconf.Misleading), agent.CheckIgnoredDataDir(etcd))
	if mistake != nil && isEmpty(etcd) {
		return mistake
	}
	var setting string
	switch {
	case o.restore.snapshot != "":
		setting = "--restore-snapshot"
	case o.enableAuth:
		setting = "--enable-auth"
	case missedRestore:
		setting = restoreVariable + " in " + hostEnvFile
	}
	if setting == "" || !isEmpty(etcd) {
		return nil
	}
	return &exit.Error{
		Status: exit.Config, Reason: exit.ReasonConfiguration,
		Msg:     "etcd would start on an empty disk and ignore " + setting,
		Details: []string{exit.Detail("data directory", etcd.DataDir), "etcdinit cannot manage a member with " + obstacle},
		Note:    "Nothing was changed.",
		Hints: []string{
			"change etcd's configuration, so that it does not use " + obstacle,
			"to start an empty cluster anyway, run with --restore-snapshot= and without --enable-auth",
		},
	}
}

// awaitMark waits while the data directory is empty and its volume lacks the file of --require-mark.
func (a *app) awaitMark(ctx context.Context, o *startOptions, etcd *etcdconf.Config) error {
	mark := o.volume.marker
	if mark == "" {
		return nil
	}
	ctx, cancel := sleep.WithTimeout(ctx, o.discovery.timeout)
	defer cancel()
	dirs := []string{etcd.DataDir, etcd.WALDir}
	for attempt := 1; ; attempt++ {
		i := slices.IndexFunc(dirs, func(dir string) bool { return dir != "" && !seed.OnVolume(dir, mark) })
		if i < 0 || !isEmpty(etcd) {
			return nil
		}
		unmarked := &exit.Error{
			Status: exit.Unsafe, Reason: exit.ReasonNoMark,
			Msg:     "the volume of " + dirs[i] + " lacks the file that --require-mark names",
			Details: []string{exit.Detail("--require-mark", mark)},
			Note:    "Nothing was changed.",
			Hints:   []string{"check that the volume is mounted", "if the right volume is mounted and new, create the file on it"},
		}
		wait := progress.Wait{For: "the volume", Attempt: attempt}.Because(exit.Message{Msg: unmarked.Msg})
		a.progress.Show(wait.Within(ctx, markInterval))
		if sleep.For(ctx, markInterval) == nil {
			continue
		}
		if sleep.Canceled(ctx) {
			return context.Cause(ctx)
		}
		return unmarked
	}
}

// isEmpty reports whether etcd would find no data. A directory that cannot be read is left to etcd.
func isEmpty(etcd *etcdconf.Config) bool {
	state, err := seed.Inspect(etcd.DataDir, etcd.WALDir)
	return err == nil && state.Kind == seed.Empty
}
