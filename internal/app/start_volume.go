package app

import (
	"cmp"
	"errors"
	"fmt"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/seed"
)

// volumeOptions are --owner and --require-mark.
type volumeOptions struct {
	owner      string
	markerName string
}

func (o *volumeOptions) ownerFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "owner", EnvVars: []string{"ETCDINIT_OWNER"}, Category: groupHandoff, Destination: &o.owner,
		Usage: "set the owner of the data and the --config-out file to `USER[:GROUP]`, by name or numeric ID (by default, the " +
			"data gets the owner of the data directory); create the directory for --config-out beforehand, so that this user " +
			"can access it",
	}
}

// readOwner returns the owner, which is nil without --owner.
func (o *volumeOptions) readOwner() (owner *seed.Owner, err error) {
	if o.owner != "" {
		owner, err = parseOwner(o.owner)
	}
	if err != nil {
		err = fmt.Errorf("--owner %q: %w", o.owner, err)
	}
	return owner, err
}

// readMarker returns the name of the volume marker, which is "" without --require-mark.
func (o *volumeOptions) readMarker() (string, error) {
	isPath := o.markerName == "." || o.markerName == ".." || filepath.Base(o.markerName) != o.markerName
	if o.markerName != "" && isPath {
		return "", fmt.Errorf("--require-mark %q must be the name of a file, without a path", o.markerName)
	}
	return o.markerName, nil
}

// checkAndReadOwner checks both flags, and returns the owner.
func (o *volumeOptions) checkAndReadOwner() (*seed.Owner, error) {
	owner, ownerErr := o.readOwner()
	_, markerErr := o.readMarker()
	return owner, errors.Join(ownerErr, markerErr)
}

// parseOwner reads USER[:GROUP]. Numbers need no user database, so they work in an image
// without one. Without a group, it is the user's own.
func parseOwner(s string) (*seed.Owner, error) {
	name, group, hasGroup := strings.Cut(s, ":")
	uid := name
	gid := name
	if _, err := strconv.Atoi(name); err != nil {
		u, err := user.Lookup(name)
		if err != nil {
			return nil, err
		}
		uid, gid = u.Uid, u.Gid
	}
	if _, err := strconv.Atoi(group); err == nil {
		gid = group
	} else if hasGroup {
		g, err := user.LookupGroup(group)
		if err != nil {
			return nil, err
		}
		gid = g.Gid
	}
	userID, userErr := strconv.Atoi(uid)
	groupID, groupErr := strconv.Atoi(gid)
	if userID < 0 || groupID < 0 {
		return nil, errors.New("a user or group number must not be negative")
	}
	return &seed.Owner{UID: userID, GID: groupID}, cmp.Or(userErr, groupErr)
}
