package handoff

import (
	"os"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/atomicfile"
	"github.com/etcdinit/etcdinit/internal/base/fsaccess"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/seed"
)

// writeConfig writes the file of --config-out so that etcd can read it. The file has the mode of the static
// configuration file.
func (b *Builder) writeConfig(data []byte) error {
	mode := os.FileMode(0o644)
	if info, err := os.Stat(b.Etcd.File); b.Etcd.File != "" && err == nil {
		mode = info.Mode().Perm()
	}
	existing, err := os.Lstat(b.ConfigOut)
	special := err == nil && !existing.Mode().IsRegular()
	switch {
	case os.Geteuid() != 0: // No other user can give a file away.
	case b.Owner != nil:
		return atomicfile.WriteOwned(b.ConfigOut, data, mode, (*atomicfile.Owner)(b.Owner))
	case special: // etcd's user may have made a link, and must not get the file behind it.
	case mode&0o004 == 0 && !b.StartsEtcd(): // With exec, etcd runs as root too.
		// In a container, root may be unable to give a file away. etcd then runs as root, too.
		if atomicfile.Replace(b.ConfigOut, data, mode, b.configOwner(mode)) == nil {
			return nil
		}
	}
	return atomicfile.Write(b.ConfigOut, data, mode)
}

// configOwner returns the owner for a copy of a static configuration file that not everybody may read. That
// is the file's own, unless only root may read it. The copy then belongs to the owner of the data.
func (b *Builder) configOwner(mode os.FileMode) *atomicfile.Owner {
	uid, gid, known := fsaccess.OwnerOf(b.Etcd.File)
	if !known {
		return nil
	}
	onlyRoot := uid == 0 && (gid == 0 || mode&0o040 == 0)
	if etcd, _, exists := fsaccess.OwnerOf(b.Etcd.DataDir); onlyRoot && exists {
		uid = etcd
	}
	return &atomicfile.Owner{UID: uid, GID: gid}
}

// RemoveRootSpareSegments removes the files with which an earlier start as root would crash etcd later.
func (b *Builder) RemoveRootSpareSegments(log *zap.Logger) {
	removed, err := seed.RemoveRootSpareSegments(b.Etcd.DataDir, b.Etcd.WALDir)
	for _, path := range removed {
		log.Info("removed the spare WAL segment that an etcd has left as root", zap.String("path", path))
	}
	// An unchecked etcd may have directories that package seed does not accept.
	if err != nil && !exit.IsSeed(err, seed.Invalid) {
		b.Warn(exit.Message{
			Msg:     "unless etcd runs as root, it will exit when its WAL segment is full",
			Details: []string{err.Error()},
			Hints:   []string{"stop etcd, delete root's 0.tmp and 1.tmp in its WAL directory, and start it again"},
		})
	}
}
