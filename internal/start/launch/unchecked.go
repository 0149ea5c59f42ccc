package launch

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/internal/start/handoff"
	"github.com/etcdinit/etcdinit/internal/start/volume"
)

// Unchecked is the start of an etcd that gets its command line as it is, because the agent cannot
// manage that member.
type Unchecked struct {
	Program  Program
	Etcd     *etcdconf.Config
	Obstacle string   // the setting that the agent cannot manage
	Ignored  []string // etcdinit's flags that are set, but have no effect

	// EmptyDiskSetting names a setting that an empty disk would have to obey, or is "".
	EmptyDiskSetting string
	// WithoutSetting describes a run that lacks that setting.
	WithoutSetting string
	// WrongValue is the error of the flags whose values only an empty disk needs.
	WrongValue error
	Marker     string        // the file of --require-mark
	Timeout    time.Duration // the limit of the wait for that file
	OnWait     func(progress.Wait)
}

// Exec warns of the checks that are skipped, and replaces this process by etcd.
func (u Unchecked) Exec(ctx context.Context) error {
	u.builder().RemoveRootSpareSegments(u.Program.Log)
	u.warnOfStartDefrag()
	exit.Message{
		Msg:     "etcd starts unchecked, because etcdinit cannot manage a member with " + u.Obstacle,
		Details: []string{exit.Detail("ignored", strings.Join(u.Ignored, ", "))},
		Note:    "There is no check for a lost disk or for damaged or foreign data, no replacement and no restore.",
	}.Warn(u.Program.Log)
	return u.Program.Exec(ctx)
}

// ExecWithSyntaxError leaves a configuration file that cannot be parsed to etcd. The member must have data, so
// that an etcd that accepts the file starts no new cluster. ignored is as in Unchecked.
func (p Program) ExecWithSyntaxError(ctx context.Context, cause error, ignored []string) error {
	m := exit.Describe(cause)
	m.Details = append(m.Details, exit.Detail("ignored", strings.Join(ignored, ", ")))
	m.Note = "etcd is likely to exit because of this. Otherwise it starts unchecked."
	m.Warn(p.Log)
	return p.Exec(ctx)
}

// warnOfStartDefrag warns if etcd would defragment at its start without the room for that.
func (u Unchecked) warnOfStartDefrag() {
	db, err := os.Stat(filepath.Join(u.Etcd.DataDir, "member", "snap", "db"))
	if err != nil {
		return
	}
	// A builder without outputs cannot turn the setting off, and only warns.
	u.builder().SkipDefragWithoutRoom(&etcdconf.Handoff{}, db.Size())
}

func (u Unchecked) builder() *handoff.Builder {
	return &handoff.Builder{Etcd: u.Etcd, Warn: func(m exit.Message) { m.Warn(u.Program.Log) }}
}

// CheckEmptyDisk keeps an unchecked etcd from starting on an empty disk against a setting of
// this program, or after a mistake that may hide the data or the cluster.
func (u Unchecked) CheckEmptyDisk(ctx context.Context) error {
	etcd := u.Etcd
	if err := u.WrongValue; err != nil {
		switch empty, failedRead := volume.IsEmpty(etcd); {
		case failedRead != nil:
			return failedRead
		case empty:
			return exit.Usage(err)
		}
		exit.Describe(err).Warn(u.Program.Log)
		return nil
	}
	if err := volume.Await(ctx, etcd, u.Marker, u.Timeout, u.OnWait); err != nil {
		return err
	}
	mistake := cmp.Or(etcd.Objections.RefusalAtLeast(etcdconf.Misleading), agent.CheckIgnoredDataDir(etcd))
	if mistake == nil && u.EmptyDiskSetting == "" {
		return nil
	}
	if empty, err := volume.IsEmpty(etcd); !empty {
		return err
	}
	if mistake != nil {
		return mistake
	}
	return &exit.Error{
		Status: exit.Config, Reason: exit.ReasonConfiguration,
		Msg:     "etcd would start on an empty disk and ignore " + u.EmptyDiskSetting,
		Details: []string{exit.Detail("data directory", etcd.DataDir), "etcdinit cannot manage a member with " + u.Obstacle},
		Note:    "Nothing was changed.",
		Hints: []string{
			"change etcd's configuration, so that it does not use " + u.Obstacle,
			"if this member was just added with etcdctl, or this cluster has never run, run " + u.WithoutSetting,
		},
	}
}
