package app

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

// packagedLocation is where etcdinit-snapshot.service saves unless the host's file names a location.
const packagedLocation = "/var/backups/etcd/snapshots"

const (
	recipientVariable      = "ETCDINIT_AGE_RECIPIENT"
	recipientsFileVariable = "ETCDINIT_AGE_RECIPIENTS_FILE"
	identityVariable       = "ETCDINIT_AGE_IDENTITY_FILE"
)

// readHostSnapshotSettings gives a snapshot command those settings of the host's file that belong to its
// location, however the cluster was named. Otherwise a flag for the cluster would turn encryption off.
//
//	a save to the host's location      the recipients, unless the caller gives some
//	any location in the host's bucket  the S3 settings, unless the caller names another server
//	snapshot status                    the private key
func (a *app) readHostSnapshotSettings(c *cli.Context) error {
	path := filepath.Join(a.ConfigDir, hostEnvFile)
	at, _ := snapstore.ParseLocation(a.locationArgument(c)) // the command reports the error, or takes a web URL
	needsRecipients := hasFlag(c, "age-recipient") && !a.hasRecipients(c)
	file, err := readEnvFile(c, path)
	if err != nil {
		// A unit gets the file's variables from systemd, also if its user cannot read the file.
		inUnit := a.lookupEnv(locationVariable) != ""
		if needsRecipients && !errors.Is(err, fs.ErrNotExist) && !inUnit && sameLocation(at, packagedLocation) {
			exit.Message{
				Msg:     "the snapshot is not encrypted, and " + path + " cannot be read to see whether it should be",
				Details: []string{exit.Detail("error", err.Error())}, Hints: []string{"run this command as root, or set --age-recipient"},
			}.Warn(a.log)
		}
		return nil
	}
	used := make(map[string]string)
	for variable, value := range a.applicable(c, file.Variables) {
		isS3 := strings.HasPrefix(variable, "AWS_") || variable == "ETCDINIT_S3_INSTANCE_ROLE"
		isKey := variable == identityVariable && !hasFlag(c, "age-recipient") && hasFlag(c, "age-identity-file")
		if isKey || (isS3 && a.inHostsBucket(at, file.Variables)) {
			used[variable] = value
		}
	}
	if needsRecipients && (a.onHost || sameLocation(at, file.Variables[locationVariable]) || sameLocation(at, packagedLocation)) {
		for _, variable := range []string{recipientVariable, recipientsFileVariable} {
			if value, ok := file.Variables[variable]; ok {
				used[variable] = strings.TrimSpace(value) // an empty one leads to a warning
			}
		}
	}
	if len(used) == 0 {
		return nil
	}
	if err := a.adopt(c, used, path); err != nil {
		return err
	}
	a.log.Info("using this host's settings for snapshots", zap.String("file", path), zap.Strings("variables", slices.Sorted(maps.Keys(used))))
	return nil
}

// inHostsBucket reports whether a location is in the bucket that the host saves to or restores from.
func (a *app) inHostsBucket(at snapstore.Location, host map[string]string) bool {
	for _, variable := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"} {
		if server := a.lookupEnv(variable); server != "" && server != host["AWS_ENDPOINT_URL"] && server != host["AWS_ENDPOINT_URL_S3"] {
			return false
		}
	}
	return at.IsS3() && slices.ContainsFunc([]string{locationVariable, "ETCDINIT_RESTORE_SNAPSHOT"}, func(variable string) bool {
		hosts, err := snapstore.ParseLocation(host[variable])
		return err == nil && hosts.Bucket == at.Bucket
	})
}

// sameLocation reports whether text names this location, in any spelling and through any link.
func sameLocation(at snapstore.Location, text string) bool {
	other, err := snapstore.ParseLocation(text)
	if err != nil {
		return false
	}
	if at == other {
		return true
	}
	here, hereErr := os.Stat(at.Dir)
	there, thereErr := os.Stat(other.Dir)
	return hereErr == nil && thereErr == nil && os.SameFile(here, there)
}
