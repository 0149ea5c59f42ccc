package restore

import (
	"context"
	"time"

	"github.com/etcdinit/etcdinit/internal/storage/snapshot"
)

const (
	// LookupTime is how long a join waits for the revision of the location's snapshots.
	LookupTime = 10 * time.Second
	// lookupInterval is the time after which a join that still waits repeats a lookup without a result.
	lookupInterval = time.Minute
)

// HighestSeen returns the highest revision that this run has seen in the location. It counts even if the
// snapshot is deleted later, or the location fails.
func (s *State) HighestSeen() snapshot.Highest { return s.highestSeen }

// LookupDue reports whether LookUpRevision must be called before this node is added to a cluster.
func (s *State) LookupDue() bool {
	if s.config == nil || s.config.Location == nil {
		return false
	}
	return s.lookedUp.IsZero() || (s.highestSeen.Revision == 0 && time.Since(s.lookedUp) > lookupInterval)
}

// LookUpRevision reads the revision of the location's snapshots for HighestSeen. It writes nothing,
// and takes at most LookupTime.
func (s *State) LookUpRevision(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, LookupTime)
	defer cancel()
	defer func() { s.lookedUp = time.Now() }()
	if !s.UsesLocation() {
		return nil
	}
	listing, err := s.config.Location.Source.List(ctx)
	if err != nil {
		return err
	}
	highest, err := listing.Highest(ctx)
	s.highestSeen = s.highestSeen.Max(highest)
	return err
}
