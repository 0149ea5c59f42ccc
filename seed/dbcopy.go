package seed

import (
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdinit/etcdinit/seed/internal/raftlog"
	"github.com/etcdinit/etcdinit/seed/internal/snapfile"
	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// Fed returns the plan of a joining member with a database that was copied from another
// member. Its etcd then asks the leader only for the entries after Index. The database must
// know the new member and have the same configuration as raft; otherwise the error is of
// kind Invalid. The caller must have checked that Term was the source's term before and
// after the copy.
func (p *Plan) Fed(s *Staged) (*Plan, error) {
	if p.kind != RecordJoin && p.kind != RecordRescue {
		return nil, invalid("only a member of a running cluster can copy a database")
	}
	c := s.contents
	if c == nil {
		return nil, invalid("%s was not read by this run", s.Source)
	}
	conf := raftlog.Conf(c.Members)
	switch {
	case c.Term == 0 || c.ConsistentIndex == 0:
		return nil, invalid("the database of %s does not say which entry it has applied", s.Source)
	case conf.Equivalent(c.ConfState) != nil:
		return nil, invalid("the members in the database of %s are not those that its raft had", s.Source)
	case !slices.ContainsFunc(c.Members, func(m *membership.Member) bool { return m.ID == p.MemberID }):
		return nil, &Error{Kind: Changed, Msg: "the database of " + s.Source + " does not know member " + p.MemberID.String() + " yet"}
	}
	b := *p
	b.content = copied{staged: s, conf: conf}
	return &b, nil
}

// copied is the content of a member with a copy of another member's database.
type copied struct {
	staged *Staged
	conf   *raftpb.ConfState
}

func (f copied) data(dir string, id raftlog.Identity) error {
	if err := f.staged.moveTo(filepath.Join(dir, dbName), "database"); err != nil {
		return err
	}
	c := f.staged.contents
	if err := snapfile.WritePoint(dir, id.Cluster, c.Members, c.ClusterVersion, c.ConsistentIndex, c.Term, f.conf); err != nil {
		return err
	}
	return stage.Remove(f.staged.dir)
}

func (f copied) log(dir string, id raftlog.Identity) error {
	c := f.staged.contents
	return raftlog.WriteFrom(dir, id, c.ConsistentIndex, c.Term, f.conf)
}

func (f copied) dbSize() int64 { return f.staged.Size }

// room does not count the staged database, which is already on the disk and is not modified.
func (f copied) room() int64 { return dbSize(nil) }
