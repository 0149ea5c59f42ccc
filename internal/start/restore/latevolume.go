package restore

import "github.com/etcdinit/etcdinit/internal/start/barrier"

// MayUseLocation reports whether the snapshot comes from a location, or may still turn out to. It is
// false for a named file, a recovery, and a cluster that starts empty. It never touches the location.
func (s *State) MayUseLocation(view *barrier.View) bool {
	if s.config == nil || s.config.Location == nil || s.locationIsFile {
		return false
	}
	return s.chosen.name != "" || s.SnapshotUnread(view)
}

// MayStartEmpty reports whether an empty location is allowed, and no snapshot has been found.
func (s *State) MayStartEmpty() bool {
	l := s.config.Location
	return l != nil && l.AllowEmpty && s.chosen.name == ""
}

// AnnounceVolumeWait announces whether this node waits for its data volume. b may be nil.
func (s *State) AnnounceVolumeWait(waits bool, b *barrier.Barrier) {
	s.awaitsVolume = waits
	s.announceChoice(b)
}
