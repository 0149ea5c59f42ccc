package output

import (
	"path"
	"slices"
	"time"
)

// SnapshotFile is a file in the backup location. Only those that snapshot save has written have a cluster and a revision.
type SnapshotFile struct {
	Name, Path string
	Time       time.Time
	ClusterID  string
	Revision   int64
}

// Listing is the output of etcdinit snapshot list. Each list is sorted from oldest to newest.
type Listing struct{ Snapshots, OtherFiles []SnapshotFile }

// All returns the other files, followed by the snapshots.
func (l Listing) All() []SnapshotFile { return slices.Concat(l.OtherFiles, l.Snapshots) }

// Find returns the file with a name or a path.
func (l Listing) Find(name string) (SnapshotFile, bool) {
	for _, file := range l.All() {
		if name == file.Name || name == file.Path {
			return file, true
		}
	}
	return SnapshotFile{}, false
}

// HighestRevision returns the cluster's snapshot with the highest revision.
func (l Listing) HighestRevision(clusterID string) (highest SnapshotFile, found bool) {
	for _, s := range l.Snapshots {
		if s.ClusterID == clusterID && s.Revision >= highest.Revision {
			highest, found = s, true
		}
	}
	return highest, found
}

// IsSameSnapshot compares two names or paths in the backup location.
func IsSameSnapshot(a, b string) bool { return path.Base(a) == path.Base(b) }
