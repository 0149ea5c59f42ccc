package snapstore

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// maxPrefix leaves room for a name in S3's limit of 1,024 bytes for a key.
const maxPrefix = 900

// Location is a directory, or a prefix in an S3 bucket.
type Location struct {
	Dir    string // "" for S3
	Bucket string // "" for a directory
	Prefix string // without a slash at either end; "" is the top of the bucket
}

// ParseLocation reads a path, file:///path or s3://bucket/prefix. It opens nothing. As in AWS's
// own command, a prefix is not percent-decoded. It always names a folder: s3://b/prod does not
// include s3://b/prod-2.
func ParseLocation(text string) (Location, error) {
	scheme, rest, isURL := strings.Cut(text, "://")
	switch {
	case text == "":
		return Location{}, errors.New("the location is empty")
	case !isURL || !regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*$`).MatchString(scheme):
		return Location{Dir: text}, nil // a path may have any character
	case strings.EqualFold(scheme, "s3"):
		return parseS3(rest)
	case strings.EqualFold(scheme, "file"):
		u, err := url.Parse(text)
		if err != nil || !namesLocalPath(u) || strings.ContainsAny(rest, "?#") {
			return Location{}, errors.New("a file URL must have the form file:///path")
		}
		return Location{Dir: path.Clean(u.Path)}, nil
	}
	return Location{}, fmt.Errorf("a location is a directory or s3://bucket/prefix, not a URL with %s://", scheme)
}

// parseS3 reads bucket/prefix. Its errors do not repeat text that may contain a key.
func parseS3(text string) (Location, error) {
	name, prefix, _ := strings.Cut(text, "/")
	prefix = strings.TrimRight(prefix, "/")
	switch {
	case strings.ContainsAny(name, "@:"):
		return Location{}, errors.New("an s3:// location has no keys, host or port: set AWS_ACCESS_KEY_ID and AWS_ENDPOINT_URL")
	case strings.Contains(text, "?"):
		return Location{}, errors.New("an s3:// location has no parameters: set AWS_REGION and AWS_ENDPOINT_URL")
	case len(prefix) > maxPrefix:
		return Location{}, fmt.Errorf("the prefix of the s3:// location is longer than %d bytes", maxPrefix)
	}
	if err := errors.Join(s3utils.CheckValidBucketName(name), s3utils.CheckValidObjectNamePrefix(prefix)); err != nil {
		return Location{}, fmt.Errorf("s3://%.70s is not a valid location: %w", name, err)
	}
	// Servers disagree about such keys: some store them as they are, and some as a cleaned path.
	if (prefix != "" && path.Clean("/"+prefix) != "/"+prefix) || strings.ContainsFunc(prefix, func(r rune) bool { return r < ' ' }) {
		return Location{}, fmt.Errorf(`the prefix %q contains "//", ".", ".." or a control character`, prefix)
	}
	return Location{Bucket: name, Prefix: prefix}, nil
}

// IsS3 reports whether the location is in a bucket.
func (l Location) IsS3() bool { return l.Bucket != "" }

// String returns the location in the form that ParseLocation reads.
func (l Location) String() string {
	if !l.IsS3() {
		return l.Dir
	}
	return strings.TrimSuffix("s3://"+l.Bucket+"/"+l.Prefix, "/")
}

// Join returns the path or the s3:// URL of a file in the location.
func (l Location) Join(name string) string {
	if !l.IsS3() {
		return strings.TrimSuffix(l.Dir, "/") + "/" + name // filepath.Join would resolve ".." without regard to links
	}
	return l.String() + "/" + name
}

// Split takes the location for the path of one file, and returns the location of that file and
// its name. The name is "" for the top of a bucket.
func (l Location) Split() (parent Location, name string) {
	if !l.IsS3() {
		return Location{Dir: filepath.Dir(l.Dir)}, filepath.Base(l.Dir)
	}
	prefix, name := path.Split(l.Prefix)
	return Location{Bucket: l.Bucket, Prefix: strings.TrimSuffix(prefix, "/")}, name
}

// key is the key of a file in the bucket.
func (l Location) key(name string) string {
	if l.Prefix == "" {
		return name
	}
	return l.Prefix + "/" + name
}

// namesLocalPath reports whether a file URL has a path on this host.
func namesLocalPath(u *url.URL) bool {
	onThisHost := u.Host == "" || u.Host == "localhost"
	return onThisHost && u.Path != ""
}
