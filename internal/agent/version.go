package agent

import (
	"context"
	"fmt"

	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/seed"
)

// checkVersion compares the version of the etcd that will run here with the version of the
// cluster's data.
func (a *agent) checkVersion(ctx context.Context) {
	c := &a.cluster
	joins := a.IfRunning != decision.Refuse || c.says.Mine == decision.NewLearner
	if joins && a.EtcdVersion == "" && a.AskVersion != nil {
		a.EtcdVersion, a.AskVersion = a.AskVersion(ctx), nil
	}
	if a.EtcdVersion == "" {
		if !joins {
			return
		}
		a.warn("it is not known which etcd will run here, and it may be too old for the cluster's data; --etcd-version says it")
		for m, s := range a.answering(ctx) { // 3.6 writes an entry with which every etcd 3.4 ends, at each start
			if etcdconf.Older(s.Version, "3.5.0") {
				c.says.Unfit, c.unfit = true, "etcd-unknown"
				c.why = fmt.Sprintf("%s runs etcd %s, and it is not known which etcd will run here: one of 3.6 or newer would end the whole cluster for good; say it with --etcd-version", m.Name, s.Version)
				return
			}
		}
		return
	}
	if reason, why := a.unfitVersion(ctx); reason != "" {
		c.says.Unfit, c.unfit, c.why = true, reason, why
	}
}

// unfitVersion says why the etcd here cannot join; "" if it can. It asks all voters: in an upgrade
// they differ, and in its first seconds a member of any minor reports the format of 3.5.
func (a *agent) unfitVersion(ctx context.Context) (reason, why string) {
	const tooOld = "etcd %s will run here, but the cluster's data have the format of %s (%s); install etcd of that minor or newer"
	var name string
	var oldest etcdclient.Status
	for m, s := range a.answering(ctx) {
		if etcdconf.Older(a.EtcdVersion, s.StorageVersion) {
			return "etcd-too-old", fmt.Sprintf(tooOld, a.EtcdVersion, s.StorageVersion, m.Name)
		}
		if oldest.Version == "" || etcdconf.Older(s.Version, oldest.Version) {
			name, oldest = m.Name, s
		}
	}
	here, known := etcdconf.Minor(a.EtcdVersion)
	switch there, ok := etcdconf.Minor(oldest.Version); {
	case !known || !ok:
	case here < there && oldest.StorageVersion == "": // before 3.6, the data have the minor of the oldest server
		return "etcd-too-old", fmt.Sprintf(tooOld, a.EtcdVersion, oldest.Version, name)
	case here > there+1:
		return "etcd-too-new", fmt.Sprintf("etcd %s will run here, and the cluster runs %s (%s): it, or the members that run, would end, because a cluster is upgraded by one minor at a time; install etcd of the cluster's minor", a.EtcdVersion, oldest.Version, name)
	}
	return "", ""
}

// checkSnapshotVersion refuses a snapshot that the etcd here could not read: a newer one, or
// one that is two minors older (etcd upgrades only from one minor to the next).
func (a *agent) checkSnapshotVersion(s *seed.Staged) error {
	minor, known := etcdconf.Minor(a.EtcdVersion)
	have, ok := etcdconf.Minor(s.Version)
	switch {
	case !ok || have == 0: // a cluster says 3.0 until its leader has heard the version of every member
		a.warn(s.Source + " does not say which version of etcd it comes from: the etcd here must be able to read it")
		return nil
	case !known:
		a.warn(fmt.Sprintf("%s comes from etcd 3.%d; the version of the etcd here is unknown (--etcd-version): it must be 3.%d or 3.%d", s.Source, have, have, have+1))
		return nil
	case have > minor:
		return &exit.Error{Status: exit.Config, Reason: "snapshot-version", Msg: fmt.Sprintf("%s comes from etcd 3.%d, and etcd %s will run here, which cannot read newer data; use etcd 3.%d or 3.%d", s.Source, have, a.EtcdVersion, have, have+1)}
	case have+1 < minor:
		return &exit.Error{Status: exit.Config, Reason: "snapshot-version", Msg: fmt.Sprintf("%s comes from etcd 3.%d, and etcd %s will run here, but etcd upgrades only from one minor to the next; restore with etcd 3.%d or 3.%d, then upgrade", s.Source, have, a.EtcdVersion, have, have+1)}
	}
	return nil
}
