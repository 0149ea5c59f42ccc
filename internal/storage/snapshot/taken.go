package snapshot

import (
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

// Taken returns when a snapshot was taken, if the last part of its path or URL says so. It knows our
// names, and those of Bitnami, OpenShift and k3s. A time without a zone is read as UTC.
func Taken(place string) (time.Time, bool) {
	file := path.Base(place)
	if name, ok := snapstore.ParseName(file); ok {
		return name.Time.Truncate(time.Second), true
	}
	for _, extension := range []string{snapstore.EncryptedSuffix, ".gz", ".zst", ".zip"} {
		file = strings.TrimSuffix(file, extension)
	}
	for _, layout := range []string{"db-2006-01-02_15-04", "snapshot_2006-01-02_150405.db"} {
		if taken, err := time.Parse(layout, file); err == nil {
			return taken, true
		}
	}
	if match := regexp.MustCompile(`^(?:etcd-snapshot|on-demand)-.+-(\d{10})$`).FindStringSubmatch(file); match != nil {
		seconds, err := strconv.ParseInt(match[1], 10, 64)
		return time.Unix(seconds, 0).UTC(), err == nil
	}
	return time.Time{}, false
}
