//go:build e2e

package lab

import (
	"errors"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

// Bucket is the bucket that SeaweedFS creates.
const Bucket = "backups"

const (
	s3Port   = 8333
	s3KeyID  = "lab-key-id"
	s3Secret = "lab-secret-key"
)

// S3 is a real S3 server on a host of the lab.
type S3 struct {
	Host *Host
	URL  string
}

// SeaweedFS starts an S3 server on h, creates Bucket, and gives all hosts AWS's variables for it.
func (l *Lab) SeaweedFS(h *Host) *S3 {
	l.t.Helper()
	l.Require("seaweedfs", "curl", "unshare")
	s := &S3{Host: h, URL: "http://" + netip.AddrPortFrom(h.Addr4(), s3Port).String()}
	l.Setenv("AWS_ENDPOINT_URL", s.URL)
	l.Setenv("AWS_ACCESS_KEY_ID", s3KeyID)
	l.Setenv("AWS_SECRET_ACCESS_KEY", s3Secret)
	h.Setenv("ETCDINIT_TOOLS_DIR", l.tools.dir)
	serve := filepath.Join(l.tools.root, "tools", "pinned", "seaweedfs", "serve")
	h.Start(serve, "s3", h.Addr4().String(), strconv.Itoa(s3Port))
	// SeaweedFS creates a bucket some seconds before it can store an object. It then accepts the first
	// upload at once, but delays the next one until 15 seconds after its start.
	upload := s.Curl("probe", "--upload-file", serve)
	for _, request := range [][]string{s.Curl("", "--request", "PUT"), upload, upload, s.Curl("probe", "--request", "DELETE")} {
		l.Eventually("the bucket of the S3 server", 2*time.Minute, func() error {
			if r := h.Run("curl", request...); r.Status != 0 {
				return errors.New(r.Stderr)
			}
			return nil
		})
	}
	return s
}

// Curl returns the arguments of curl for a signed request about a key in Bucket.
func (s *S3) Curl(key string, flags ...string) []string {
	return slices.Concat([]string{
		"--silent", "--show-error", "--fail", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", s3KeyID + ":" + s3Secret,
		"--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD", s.URL + "/" + Bucket + "/" + key,
	}, flags)
}
