package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/seed"
)

// Rescue has the settings of a rescue.
type Rescue struct {
	Config
	As        types.ID // the member whose place is taken: a voter that has never run
	Endpoints []string // client URLs of the members that still run
	Name      string   // this member's name
	PeerURLs  []string // where this member's etcd will listen for peers
	// Said is called with each condition when it was checked.
	Said func(Condition)
}

// Condition must hold before a member's place is taken.
type Condition struct {
	What string `json:"what"`
	Seen string `json:"seen"`
	OK   bool   `json:"ok"`
}

// Seat is what the survivors say about that member.
type Seat struct {
	Empty    bool // this node's data directory
	Answer   int  // survivors that answer
	SameID   bool // they all have the same cluster ID
	TooOld   bool // at least one of them runs an etcd whose database cannot be used, see feedsFrom
	Quorum   bool // at least one of them has a quorum
	Listed   bool // all list the member
	Voter    bool // as a voter
	Never    bool // and none has a name or a client URL for it, so it has never published
	Peers    bool // all that answer say which members they are connected to
	Unseen   bool // and none has been connected to it since it started
	Started  int  // voters that are known to have run and that answer
	Voters   int
	Suffices bool // with this one there is a quorum
}

// Conditions are the rows of the table, in their order. All must hold.
func (s Seat) Conditions() []Condition {
	return []Condition{
		{"the data directory here is empty", yes(s.Empty, "it is", "it has data"), s.Empty},
		{"a member of the cluster answers", fmt.Sprintf("%d do", s.Answer), s.Answer > 0},
		{"all members that answer belong to one cluster", yes(s.SameID, "they do", "they belong to several"), s.SameID},
		{"all members that answer run etcd 3.5.6 or newer", yes(!s.TooOld, "they do", "an older one may send a wrong database: use rescue --rebirth"), !s.TooOld},
		{"the cluster has no quorum (otherwise the member can be removed)", yes(!s.Quorum, "it has none", "it has one"), !s.Quorum},
		{"all members that answer list this member", yes(s.Listed, "they do", "they do not"), s.Listed},
		{"it is a voter (a learner has no vote)", yes(s.Voter, "it is one", "it is a learner"), s.Voter},
		{"it has never run: no member knows its name or a client URL", yes(s.Never, "none does", "it has published itself, so its disk exists somewhere"), s.Never},
		{"all members that answer say which members have called them (etcd_network_active_peers at their client URLs)", yes(s.Peers, "they do", "they do not: remove listen-client-http-urls from their configuration, or remove the member in another way"), s.Peers},
		{"none of them was connected to it since it started", yes(s.Unseen, "none was", "an etcd has run as it, so its disk exists somewhere"), s.Unseen},
		{"with it, the voters that answer are a quorum", fmt.Sprintf("%d of %d", s.Started+1, s.Voters), s.Suffices},
	}
}

func yes(b bool, one, other string) string {
	if b {
		return one
	}
	return other
}

// RescueMember restores the quorum of a cluster that lost it when a voter was added with a
// wrong URL, or for a machine that never started. This node takes that member's place, with
// the database of a survivor. The member has never voted, so this is safe. With dry it only
// checks.
func RescueMember(ctx context.Context, cfg Rescue, dry bool) (*seed.Plan, error) {
	list, source, err := cfg.check(ctx, cfg.Said)
	if err != nil {
		return nil, err
	}
	spec := cfg.dirSpec()
	joined := seed.Joined{ClusterID: list.ClusterID, Members: list.Members, Self: seed.Member{ID: cfg.As, Name: cfg.Name, PeerURLs: cfg.PeerURLs}}
	plan, err := seed.NewRescue(spec, joined)
	if err != nil || dry {
		return plan, err
	}
	return cfg.take(ctx, spec, plan, source)
}

// check refuses unless all conditions hold now. source is the survivor that has applied most.
func (cfg *Rescue) check(ctx context.Context, said func(Condition)) (list etcdclient.List, source string, err error) {
	state, err := seed.Inspect(cfg.Etcd.DataDir, cfg.Etcd.WALDir)
	if err != nil {
		return list, "", err
	}
	seat := Seat{Empty: state.Kind == seed.Empty && state.DiskID == ""}
	if list, source, err = cfg.ask(ctx, &seat); err != nil {
		return list, "", err
	}
	failed := ""
	for _, c := range seat.Conditions() {
		said(c)
		if !c.OK && failed == "" {
			failed = c.What + ": " + c.Seen
		}
	}
	if failed != "" {
		return list, "", cfg.refused(failed)
	}
	return list, source, nil
}

func (cfg *Rescue) refused(failed string) error {
	return &exit.Error{Status: exit.Unsafe, Reason: "no-rescue", Msg: fmt.Sprintf("not taking the place of member %s in %s: this condition is not met: %s; nothing was changed", cfg.As, cfg.Etcd.DataDir, failed)}
}

// ask asks each survivor, and chooses the one that has applied most.
func (cfg *Rescue) ask(ctx context.Context, seat *Seat) (list etcdclient.List, source string, err error) {
	var most uint64
	seat.SameID, seat.Listed, seat.Voter, seat.Never, seat.Peers, seat.Unseen = true, true, true, true, true, true
	answered := make(map[types.ID]bool)
	var last error
	for _, endpoint := range cfg.Endpoints {
		l, s, aerr := cfg.askOne(ctx, endpoint, seat)
		if aerr != nil {
			last = aerr
			cfg.Log.Info("a member does not answer", zap.String("endpoint", endpoint), zap.Error(aerr))
			continue
		}
		if answered[s.MemberID] {
			continue
		}
		answered[s.MemberID] = true
		seat.Answer++
		seat.TooOld = seat.TooOld || !feedsFrom(s.Version)
		if list.ClusterID != 0 && l.ClusterID != list.ClusterID {
			seat.SameID = false
		}
		m, listed := l.ByID(cfg.As)
		seat.Listed = seat.Listed && listed
		seat.Voter = seat.Voter && listed && !m.IsLearner
		seat.Never = seat.Never && listed && !m.Started()
		if source == "" || s.Applied > most {
			most, source, list = s.Applied, endpoint, l
		}
	}
	if seat.Answer == 0 {
		return list, "", &exit.Error{Status: exit.Disagree, Reason: "no-survivor", Msg: "no member answers at " + strings.Join(cfg.Endpoints, ",") + ": start those that still have their data; if they run, they were restarted without a quorum, and then etcd answers no client: rescue --rebirth makes a new cluster from their data", Err: last}
	}
	for _, m := range list.Voters() {
		seat.Voters++
		if answered[m.ID] && m.ID != cfg.As {
			seat.Started++
		}
	}
	seat.Suffices = seat.Started >= seat.Voters/2 // and the new one
	return list, source, nil
}

// askOne asks one survivor. It counts as one without a quorum only if it says so itself, or if
// it gives no answer in time and afterwards knows no leader. A call that fails for another
// reason says nothing about the quorum.
func (cfg *Rescue) askOne(ctx context.Context, endpoint string, seat *Seat) (list etcdclient.List, s etcdclient.Status, err error) {
	link, err := cfg.Admit([]string{endpoint}, nil)
	if err != nil {
		return list, s, err
	}
	defer link.Close()
	if list, err = link.LocalList(ctx); err != nil {
		return list, s, err
	}
	_, lerr := link.List(ctx)
	if s, err = link.Status(ctx, endpoint); err != nil {
		return list, s, err
	}
	silent := etcdclient.ReasonOf(lerr) == etcdclient.NoQuorum || errors.Is(lerr, context.DeadlineExceeded)
	seat.Quorum = seat.Quorum || lerr == nil || !silent || s.Leader != 0
	peers, perr := link.Peers(ctx, endpoint)
	if perr != nil {
		cfg.Log.Warn("it is unknown which members have called", zap.String("endpoint", endpoint), zap.Error(perr))
		seat.Peers = false
	}
	if _, seen := peers[cfg.As]; seen {
		seat.Unseen = false
	}
	return list, s, nil
}

// take reads the source's database and writes the directory. The read may take minutes, and the
// member's own machine may start meanwhile. So everything is checked again afterwards.
func (cfg *Rescue) take(ctx context.Context, spec seed.Spec, plan *seed.Plan, source string) (*seed.Plan, error) {
	link, err := cfg.Admit([]string{source}, nil)
	if err != nil {
		return nil, err
	}
	defer link.Close()
	status, err := link.Status(ctx, source)
	if err != nil {
		return nil, err
	}
	r := reader{link: link, giver: Giver{status.MemberID, source, status}, spec: spec, log: cfg.Log, tell: cfg.OnWait, slow: true}
	staged, err := r.read(ctx)
	if err != nil {
		return nil, err
	}
	fed, err := plan.Fed(staged)
	if err == nil {
		err = cfg.stillUnused(ctx, staged)
	}
	if err == nil {
		err = fed.Apply(ctx, cfg.Log)
	}
	if err != nil {
		_, uerr := seed.Unstage(spec.DataDir, spec.WALDir)
		return nil, errors.Join(err, uerr)
	}
	return fed, nil
}

// stillUnused refuses if the survivors or the database say that an etcd has run as the member.
func (cfg *Rescue) stillUnused(ctx context.Context, staged *seed.Staged) error {
	if m, _ := (etcdclient.List{Members: staged.Members}).ByID(cfg.As); m.Started() {
		return cfg.refused("it has never run: it published itself while the database was read, so its disk exists somewhere")
	}
	_, _, err := cfg.check(ctx, func(Condition) {})
	return err
}

// RescueNode finds out which node this is: by discovery, or, without a source, by etcd's own
// configuration.
func RescueNode(ctx context.Context, r *Rescue) error {
	if r.Source == "" {
		r.Name, r.PeerURLs = r.Etcd.Name, r.Etcd.AdvertisePeerURLs
		if r.Name == "" || len(r.PeerURLs) == 0 {
			return settings("rescue", "give --discovery, or this member's name and initial-advertise-peer-urls in etcd's configuration", nil)
		}
		return nil
	}
	found, err := Discover(ctx, r.Config)
	if err != nil {
		return err
	}
	self := found.Peer()
	r.Name, r.PeerURLs = self.Name, self.PeerURLs
	if len(r.Endpoints) == 0 {
		a := newAgent(r.Config)
		others := slices.Delete(slices.Clone(found.Peers), found.Self, found.Self+1)
		r.Endpoints = a.recordEndpoints(others)
	}
	return nil
}

// AfterRescue has the commands that finish a rescue: the start of the service, and the
// correction of the URL in the cluster.
func AfterRescue(r *Rescue, plan *seed.Plan) []string {
	a := newAgent(r.Config)
	commands := slices.Clone(r.Again)
	listed := ""
	for _, m := range plan.Members {
		if m.ID == r.As {
			listed = strings.Join(m.PeerURLs, ",")
		}
	}
	if strings.Join(r.PeerURLs, ",") != listed {
		commands = append(commands, "until "+update(a.etcdctlAt(r.Endpoints), r.As.String(), r.PeerURLs)+"; do sleep 2; done")
	}
	return commands
}
