package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/seed"
)

// openOwn makes a snapshot of this node's data, if no earlier run has.
func (b *recovery) openOwn(ctx context.Context) (io.ReadCloser, int64, time.Time, error) {
	f, err := b.snapshot()
	if errors.Is(err, os.ErrNotExist) {
		if err = b.reopen(ctx); err == nil {
			f, err = b.snapshot()
		}
	}
	if err != nil {
		return nil, 0, time.Time{}, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, 0, time.Time{}, errors.Join(err, f.Close())
	}
	return f, info.Size(), info.ModTime(), nil
}

// snapshot opens the snapshot of this node's data for the other members.
func (b *recovery) snapshot() (*os.File, error) {
	if b.here == nil {
		return nil, os.ErrNotExist
	}
	return os.Open(seed.RebirthSnapshot(b.dataDir, *b.here))
}

// reopen lets a real etcd apply the whole log, on a copy.
func (b *recovery) reopen(ctx context.Context) (err error) {
	if etcdconf.Older(b.EtcdVersion, b.version) {
		have, _ := etcdconf.Minor(b.version)
		return &exit.Error{Status: exit.Config, Reason: "etcd-version", Msg: fmt.Sprintf("the newest data are here and belong to etcd 3.%d, and %s is etcd %s, which cannot read newer data: --etcd must be an etcd 3.%d", have, b.EtcdPath, b.EtcdVersion, have)}
	}
	began := time.Now()
	c, err := seed.NewCopy(ctx, b.dataDir, b.walDir, *b.here, b.past.Learner)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Remove()) }()
	err = b.runTemporaryEtcd(ctx, c.Dir, b.here.Index)
	if early, ok := errors.AsType[*earlyError](err); ok {
		err = b.explained(early)
	}
	if err != nil {
		return err
	}
	path, err := c.Snapshot()
	if err != nil {
		return err
	}
	b.Node.Log.Info("the newest data are here: etcd has applied the log to its end on a copy", zap.String("snapshot", path), zap.Uint64("index", b.here.Index), zap.Duration("took", time.Since(began).Round(time.Millisecond)))
	return nil
}

// explained says why etcd did not apply the whole log. The data are given up only if they are
// proven to be damaged: they are the newest, and perhaps only the program is wrong.
func (b *recovery) explained(e *earlyError) error {
	const what = "etcd has not opened a copy of this node's data, which are the newest; nothing was changed; "
	switch {
	case e.taken:
		return &exit.Error{Status: exit.Disagree, Reason: "port-taken", Msg: what + "another program has taken its port (" + e.peer + ") meanwhile: run this again", Err: e}
	case e.killed():
		return &exit.Error{Status: exit.Write, Reason: "etcd-killed", Msg: what + "it was killed, perhaps because there was not enough memory: run this again", Err: e}
	}
	_, err := seed.Verify(b.dataDir, b.walDir, true)
	switch {
	case exit.IsSeed(err, seed.Damaged):
		return &exit.Error{Status: exit.Damaged, Reason: "data-unreadable", Msg: what + "if they cannot be repaired, move them aside, then the next newest data are used: " + e.said, Err: err}
	case err != nil:
		return err
	}
	ran := "the etcd that ran here"
	if b.version != "" {
		ran += " (data of " + b.version + ")"
	}
	return &exit.Error{Status: exit.Config, Reason: "etcd-failed", Msg: what + "no damage was found in them, so keep them, and check that " + b.EtcdPath + " (--etcd) is " + ran + ": " + e.said, Err: e}
}
