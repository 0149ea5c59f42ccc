package settings

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

// LocationVariable names the location of etcdinit-snapshot.service. PackagedLocation is its default.
const (
	LocationVariable = "SNAPSHOT_LOCATION"
	PackagedLocation = "/var/backups/etcd/snapshots"
)

// The variables with the keys for snapshots.
const (
	RecipientVariable      = "ETCDINIT_AGE_RECIPIENT"
	RecipientsFileVariable = "ETCDINIT_AGE_RECIPIENTS_FILE"
	IdentityVariable       = "ETCDINIT_AGE_IDENTITY_FILE"
)

// HasRecipients reports whether the snapshot is to be encrypted. A flag with an empty value counts, and
// is an error later, so that an unset shell variable cannot turn encryption off.
func (r *Resolved) HasRecipients() bool {
	given := r.value("age-recipient") + r.value("age-recipients-file")
	return strings.TrimSpace(given) != "" || r.Typed("age-recipient") || r.Typed("age-recipients-file")
}

// location returns the value of Resolved.Location.
func (r *resolver) location() string {
	switch arguments := r.in.Arguments; {
	case len(arguments) == 1:
		return arguments[0]
	case len(arguments) > 1 || !r.knowsLocation:
		return ""
	case r.OnHost:
		return cmp.Or(r.getenv(LocationVariable), PackagedLocation)
	}
	if _, err := os.Stat(PackagedLocation); err == nil {
		return PackagedLocation
	}
	return ""
}

// readSnapshotSettings gives a snapshot command those settings of etcdinit.env that belong to its
// location, however the cluster was named. The package comment lists them.
func (r *resolver) readSnapshotSettings(ctx context.Context) {
	path := r.files.envPath()
	at, _ := snapstore.ParseLocation(r.Location) // the command reports the error, or takes a web URL
	needsRecipients := r.hasFlag("age-recipient") && !r.HasRecipients()
	file, err := r.files.readEnv(ctx)
	if err != nil {
		// A unit gets the file's variables from systemd, also if its user cannot read the file.
		inUnit := r.getenv(LocationVariable) != ""
		if needsRecipients && !errors.Is(err, fs.ErrNotExist) && !inUnit && sameLocation(at, PackagedLocation) {
			r.warn(exit.Message{
				Msg:     "the snapshot is not encrypted, and " + path + " cannot be read to see whether it should be",
				Details: []string{exit.Detail("error", err.Error())}, Hints: []string{"run this command as root, or set --age-recipient"},
			})
		}
		return
	}
	used := make(map[string]string)
	for variable, value := range r.applicable(file.Variables) {
		isS3 := strings.HasPrefix(variable, "AWS_") || variable == "ETCDINIT_S3_INSTANCE_ROLE"
		isKey := variable == IdentityVariable && !r.hasFlag("age-recipient") && r.hasFlag("age-identity-file")
		if isKey || (isS3 && r.inHostsBucket(at, file.Variables)) {
			used[variable] = value
		}
	}
	if needsRecipients && (r.OnHost || sameLocation(at, file.Variables[LocationVariable]) || sameLocation(at, PackagedLocation)) {
		for _, variable := range []string{RecipientVariable, RecipientsFileVariable} {
			if value, ok := file.Variables[variable]; ok {
				used[variable] = strings.TrimSpace(value) // an empty one leads to a warning
			}
		}
	}
	if len(used) > 0 {
		r.adopt(used, path)
		r.info("using this host's settings for snapshots", zap.String("file", path), zap.Strings("variables", slices.Sorted(maps.Keys(used))))
	}
}

// inHostsBucket reports whether a location is in the bucket that the host saves to or restores from.
func (r *resolver) inHostsBucket(at snapstore.Location, host map[string]string) bool {
	for _, variable := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"} {
		if server := r.getenv(variable); server != "" && server != host["AWS_ENDPOINT_URL"] && server != host["AWS_ENDPOINT_URL_S3"] {
			return false
		}
	}
	return at.IsS3() && slices.ContainsFunc([]string{LocationVariable, RestoreVariable}, func(variable string) bool {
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
