package recovery

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
	"github.com/etcdinit/etcdinit/internal/base/phrase"
	"github.com/etcdinit/etcdinit/internal/base/shell"
	"github.com/etcdinit/etcdinit/internal/etcd/fixcmd"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/diagnosis"
	"github.com/etcdinit/etcdinit/internal/start/restore"
	"github.com/etcdinit/etcdinit/internal/start/volume"
	"github.com/etcdinit/etcdinit/seed"
)

// Options are the settings of a recovery.
type Options struct {
	Node        agent.Node
	Owner       *seed.Owner
	RequireMark string
	// Of is the lost cluster; 0 for a run that only lists the data of each member.
	Of types.ID
	// AtLeast is the end of the newest log that the operator has seen. Older data is refused,
	// because a disk is then missing. The zero value accepts any data.
	AtLeast seed.Past
	// EtcdPath and EtcdVersion describe the etcd that opens a copy of the newest data.
	EtcdPath, EtcdVersion string
	// Bump is added to the latest revision, and everything before it is marked as compacted.
	Bump uint64
	// AgreeOnBump makes Bump a target, as in restore.Config.
	AgreeOnBump bool
	// WithDiscovery returns this run's command with another discovery source. It may be nil.
	WithDiscovery func(source string) string
	// OnSurvey is called with the data of each member, before anything is written.
	OnSurvey func(Survey)

	// These are set by RunIfNeeded.
	ifNeeded bool
	onChosen func() // may be nil
}

// recovery is what a run knows about the old data. It is the agent's snapshot source.
type recovery struct {
	Options
	dataDir, walDir string // of the old data
	here            *seed.Past
	position        barrier.LogPosition // what is reported to the other members
	members         []seed.Member       // of the old cluster, according to this disk
	version         string              // of the etcd that this disk's data belongs to

	chosen bool
	newest seed.Past
	source seed.Snapshot // of the chosen data
	// A run that only lists the data exits as soon as it can, so each peer's report is kept.
	reports  map[string]Survivor
	answered map[string]bool // the peer has got this node's report
}

// Run starts a cluster that has lost most of its disks again, with the newest data that
// is left. It runs on all nodes.
func Run(ctx context.Context, r Options) (*agent.Result, error) {
	if err := checkMounted(r); err != nil {
		return nil, err
	}
	state, err := seed.Inspect(r.Node.Etcd.DataDir, r.Node.Etcd.WALDir)
	if err != nil {
		return nil, err
	}
	b := &recovery{
		Options: r, dataDir: r.Node.Etcd.DataDir, walDir: r.Node.Etcd.WALDir, reports: map[string]Survivor{}, answered: map[string]bool{},
	}
	within, wal, err := seed.RebirthDirs(b.dataDir, b.walDir)
	if err != nil {
		return nil, err
	}
	switch done := recoveredFrom(state); {
	case state.Rebirth != "":
		if finished, err := b.resume(state, within, wal); finished || err != nil {
			return b.result(err)
		}
	case done != nil && done.Of.ClusterID == r.Of:
		_, err = seed.Clean(b.dataDir, b.walDir)
		return b.result(err)
	default:
		if err = b.readPast(state); err != nil {
			return nil, err
		}
	}
	b.warnOfV2Keys(state)
	b.warnOfSharedBackups()
	etcd := *r.Node.Etcd
	etcd.DataDir = within
	etcd.WALDir = wal
	etcd.InitialClusterState = ""
	if !r.Node.Discovery.FromInitialCluster() {
		etcd.InitialCluster = "" // It may be stale, and etcd does not read it once there is data.
	}
	b.source.Name = "the newest data of the lost cluster"
	cfg := agent.Config{
		Node: r.Node, Owner: r.Owner, RequireMark: r.RequireMark, EtcdVersion: r.EtcdVersion, IfRunning: decision.Refuse, Quorum: agent.QuorumAll,
		Restore: &restore.Config{Source: b, Bump: r.Bump, AgreeOnBump: r.AgreeOnBump, ReadOnly: r.Of == 0},
	}
	cfg.Etcd = &etcd
	if _, err = agent.Init(ctx, cfg, false); err != nil && !errors.Is(err, errSurveyed) {
		return nil, err
	}
	return b.result(nil)
}

// checkMounted refuses a volume without the file of --require-mark. A recovery reads the old data only
// once, so it must not wait for a mount: the newest log could be reported as missing.
func checkMounted(r Options) error {
	if dir := volume.Unmarked(r.Node.Etcd, r.RequireMark); dir != "" {
		return volume.Refusal(dir, r.RequireMark, "mount the volume, then run the recovery again")
	}
	return nil
}

// warnOfV2Keys warns that the new cluster is built from the database, which has no v2 keys.
func (b *recovery) warnOfV2Keys(state *seed.State) {
	var evidence []string
	if b.Node.Etcd.EnableV2() {
		evidence = append(evidence, "enable-v2 is set")
	}
	if b.here != nil && etcdversion.Parse(b.version).MayHaveV2API() {
		switch found, err := seed.HasV2Data(state); {
		case err != nil:
			b.Node.Log.Warn("cannot check whether this member has v2 keys, which a recovery does not keep", zap.Error(err))
		case found:
			evidence = append(evidence, b.dataDir+" contains v2 keys")
		}
	}
	if len(evidence) > 0 {
		exit.Message{
			Msg: "v2 keys will be lost: a recovery keeps only v3 keys", Details: evidence,
			Hints: []string{"to keep them, run etcd --force-new-cluster on the newest disk instead, and add the other members again"},
		}.Warn(b.Node.Log)
	}
}

func recoveredFrom(s *seed.State) *seed.Rebirth {
	if s.Record == nil || s.Record.Restored == nil {
		return nil
	}
	return s.Record.Restored.Rebirth
}

// resume continues a recovery that is committed here. If it is released, only the renames are left.
func (b *recovery) resume(old *seed.State, within, wal string) (finished bool, err error) {
	if b.Of == 0 {
		return false, &exit.Error{
			Status: exit.Unsafe, Reason: exit.ReasonRebirthUnfinished, Msg: "a recovery is already committed in " + b.dataDir + ", but not finished",
			Hints: []string{"run the earlier command again on every node, with --old-cluster and without --dry-run"},
		}
	}
	state, err := seed.Inspect(within, wal)
	if err != nil {
		return false, err
	}
	if state.Kind == seed.Empty { // killed between the database and the log, which is in a separate wal-dir
		if _, err = seed.Clean(within, wal); err == nil {
			state, err = seed.Inspect(within, wal)
		}
		if err != nil || state.Kind == seed.Empty {
			return false, errors.Join(err, b.readPast(old))
		}
	}
	made := recoveredFrom(state)
	if made != nil && made.Of.ClusterID != b.Of {
		return false, &exit.Error{
			Status: exit.Foreign, Reason: exit.ReasonAnotherCluster, Note: nothingChanged,
			Msg:   fmt.Sprintf("%s holds an unfinished recovery of cluster %s, not of %s", b.dataDir, made.Of.ClusterID, b.Of),
			Hints: []string{"to finish it, run this again with --old-cluster " + made.Of.ClusterID.String()},
		}
	}
	if state.Kind != seed.Valid || !state.Pending || made == nil {
		return true, b.Finish()
	}
	b.newest = made.Of
	b.chosen = true
	return false, b.readPast(old)
}

// readPast reads what the data directory has, for the answers to the other members.
func (b *recovery) readPast(state *seed.State) (err error) {
	if err = diagnosis.CheckIntact(state); err != nil {
		return err
	}
	if b.Of != 0 {
		b.position.ClusterToRestore = b.Of.String()
	}
	if state.Kind == seed.Empty {
		return nil
	}
	if state.Pending {
		return &exit.Error{
			Status: exit.Foreign, Reason: exit.ReasonPending, Msg: state.DataDir + " holds a seed that was never released", Note: nothingChanged,
			Hints: []string{"move it aside, so that this node counts as one without data"},
		}
	}
	if b.Of != 0 && state.ClusterID != b.Of {
		return &exit.Error{
			Status: exit.Foreign, Reason: exit.ReasonAnotherCluster, Note: nothingChanged,
			Msg:   fmt.Sprintf("%s holds the data of cluster %s, not of %s", state.DataDir, state.ClusterID, b.Of),
			Hints: []string{"check --old-cluster; --dry-run on all nodes shows the cluster on each disk"},
		}
	}
	// Other damage does not keep a recovery from using the log, but this database lacks keys.
	checked := checkLikeStart(state, b.EtcdVersion)
	if checked.NotInstalled != "" {
		return diagnosis.CheckIntact(checked)
	}
	b.position.Damaged = checked.Kind == seed.Broken
	b.position.LogLost = checked.LogLost
	b.here, err = seed.PastOf(state)
	if err != nil {
		return err
	}
	b.position.ClusterID = b.here.ClusterID.String()
	b.position.MemberID = b.here.MemberID.String()
	b.position.Term = b.here.Term
	b.position.Index = b.here.Index
	b.position.Learner = state.Self != nil && state.Self.IsLearner
	b.members, b.version = state.Members, state.Version
	if err = b.checkList(state.Members); err != nil {
		return err
	}
	voters, err := seed.Voters(state)
	for _, m := range voters {
		b.position.Voters = append(b.position.Voters, m.ID.String())
	}
	return err
}

// checkLikeStart returns the state with the damage that a start finds. A check that fails proves no damage.
func checkLikeStart(state *seed.State, etcdVersion string) *seed.State {
	checked, err := seed.Check(state, seed.CheckOptions{EtcdVersion: etcdVersion})
	if err != nil {
		return state
	}
	return checked
}

// Finish replaces the old data by the released seed.
func (b *recovery) Finish() error {
	_, err := seed.Settle(b.dataDir, b.walDir, b.Node.Log)
	changed, ok := errors.AsType[*seed.Error](err)
	if !ok || changed.Kind != seed.Foreign {
		return err
	}
	const suffix = "came-late"
	e := &exit.Error{
		Status: exit.Foreign, Reason: exit.ReasonChangedSinceRebirth,
		Msg:     "the old data in " + b.dataDir + " changed after the recovery was committed",
		Details: []string{changed.Error()}, Note: "The new cluster has started without these changes.",
		Hints: []string{
			"if the wrong volume is mounted, mount the right one and run this again",
			"otherwise stop etcd here, and move the data aside so that this node can join the new cluster:",
		},
	}
	within, wal, err := seed.RebirthDirs(b.dataDir, b.walDir)
	if err != nil {
		return errors.Join(e, err)
	}
	state, err := seed.Inspect(b.dataDir, b.walDir)
	if err != nil {
		return errors.Join(e, err)
	}
	to := fixcmd.AsidePath(state, suffix) + "/"
	e.Commands = append(fixcmd.MoveAside(state, b.walDir, suffix), "mv "+shell.Word(filepath.Dir(within))+" "+shell.Word(to))
	if b.walDir != "" {
		e.Commands = append(e.Commands, "mv "+shell.Word(wal)+" "+shell.Word(to+"rebirth-wal"))
	}
	return e
}

// result describes what is in the data directory now.
func (b *recovery) result(err error) (*agent.Result, error) {
	if err != nil || b.Of == 0 {
		return nil, err
	}
	s, err := seed.Inspect(b.dataDir, b.walDir)
	if err != nil {
		return nil, err
	}
	if err = diagnosis.CheckStartable(s); err != nil {
		return nil, err
	}
	return &agent.Result{
		Action: agent.Seeded, DataDir: s.DataDir, WALDir: b.walDir, ClusterID: s.ClusterID.String(), MemberID: s.MemberID.String(),
		Name: s.Self.Name, Members: s.Members, Restored: s.Record.Restored,
		Message: fmt.Sprintf("%s has %s of the new cluster %s, with the data of cluster %s",
			s.DataDir, phrase.Member(s.Self.Name, s.MemberID), s.ClusterID, b.Of),
	}, nil
}
