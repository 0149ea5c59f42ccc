package fixcmd

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/seedfile"
	"github.com/etcdinit/etcdinit/internal/base/shell"
	"github.com/etcdinit/etcdinit/seed"
)

// MoveAside moves the data of a directory out of etcd's way, because etcd starts from any data that
// it finds. A log in a separate walDir is moved too: etcd empties that directory when it makes a
// new log.
func MoveAside(s *seed.State, walDir, suffix string) []string {
	to := AsidePath(s, suffix)
	list := []string{"mv " + shell.Word(s.DataDir+"/member") + " " + shell.Word(to)}
	if walDir != "" && filepath.Clean(walDir) != filepath.Join(s.DataDir, "member", "wal") {
		files := []string{shell.Word(walDir) + "/*.wal"}
		for _, path := range s.Ignored { // Without a log, a file such as 0.tmp would show a lost one.
			if filepath.Dir(path) == filepath.Clean(s.WALDir) {
				files = append(files, shell.Word(path))
			}
		}
		list = append(list, "mv "+strings.Join(files, " ")+" "+shell.Word(to+"/"))
	}
	return list
}

// AsidePath is a free name for the member directory, so that data moved aside earlier stays.
func AsidePath(s *seed.State, suffix string) string {
	to := s.DataDir + "/member." + suffix
	for n := 2; slices.Contains(s.Foreign, filepath.Clean(to)); n++ {
		to = fmt.Sprintf("%s/member.%s-%d", s.DataDir, suffix, n)
	}
	return to
}

// MoveDiskID moves the ID of an empty disk aside, so that the next run makes a new one. The copy
// in a separate wal-dir may stay: an ID that is on one side only is replaced.
func MoveDiskID(dataDir string) []string {
	id := filepath.Join(dataDir, seedfile.DiskIDDir)
	return []string{"mv " + shell.Word(id) + " " + shell.Word(id+".copied")}
}
