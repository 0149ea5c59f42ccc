package snapshot

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

const (
	// backupsVariable is the variable that sets Backups.Location.
	backupsVariable = "SNAPSHOT_LOCATION"
	// backupsStallTime is how long a request to the location may make no progress.
	backupsStallTime = 30 * time.Second
	// backupsAttempts is low, because the callers either retry or continue without the listing.
	backupsAttempts = 2
)

// Backups is the location to which the snapshots of an etcd are saved. The zero value means that there is none.
type Backups struct {
	Location string
	// IsDefault means that Location is the packaged default, which most hosts do not use.
	IsDefault bool
	// Getenv looks up the S3 settings of the location.
	Getenv func(string) string
	// InstanceRole allows S3 credentials from the instance metadata service.
	InstanceRole bool
}

// Name returns the location for a message. It names the variable in place of an invalid value, which may contain a secret.
func (b Backups) Name() string {
	at, err := snapstore.ParseLocation(b.Location)
	if err != nil {
		return backupsVariable
	}
	return at.String()
}

// List lists the location. The listing is nil if the default location is missing or private, because the host
// then does not use it for this etcd.
func (b Backups) List(ctx context.Context) (*Listing, error) {
	at, err := snapstore.ParseLocation(b.Location)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", backupsVariable, err)
	}
	store := snapstore.NewStore(at, snapstore.Options{
		Getenv: b.Getenv, InstanceRole: b.InstanceRole, Timeout: backupsStallTime, Attempts: backupsAttempts,
	})
	listing, err := ListStore(ctx, store, nil /* id */)
	if b.IsDefault && exit.Of(err) == exit.Config {
		return nil, nil
	}
	return listing, err
}

// FindSnapshot returns the path of any snapshot in the location, or of a subfolder that contains one. It returns ""
// if there is none. Unlike Listing.Newest, it does not choose the file to restore.
func (b Backups) FindSnapshot(ctx context.Context) (string, error) {
	l, err := b.List(ctx)
	if l == nil {
		return "", err
	}
	if ours := l.Ours(); len(ours) > 0 {
		return l.Path(ours[len(ours)-1].File.Name), nil
	}
	pass := comparison{unpacking: ctx, onData: func() {}}
	for _, other := range l.othersByDate() {
		found, err := l.examine(ctx, *other.file, pass)
		if err != nil {
			return "", err
		}
		if found != nil {
			return l.Path(other.file.Name), nil
		}
	}
	return l.folderWithSnapshots(ctx, maxDepth, pass)
}
