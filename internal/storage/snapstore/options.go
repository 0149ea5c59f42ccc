package snapstore

import (
	"cmp"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/report/stall"
)

// Options say how to reach a location. All other settings for S3 are AWS's variables and files.
type Options struct {
	// Getenv reads the environment of this process. nil is an empty environment.
	Getenv func(name string) string
	// InstanceRole allows asking the instance metadata service if there are no other credentials.
	InstanceRole bool
	// Timeout is how long a call may make no progress. Until then, temporary failures of S3 are
	// retried, and a file system may be unresponsive. With 0, only the context ends a call.
	Timeout time.Duration
	// Attempts limits how often an S3 request is sent, for callers that retry themselves. 0 is no limit.
	Attempts int
	// Stall replaces the result of StallLimit, unless it is 0.
	Stall time.Duration
	// MaxEntries replaces the length at which a listing is given up, unless it is 0.
	MaxEntries int
	// Log gets the retries and the waits. It may be nil.
	Log *zap.Logger
}

// StallLimit is how long one request may transfer nothing. It grows with Timeout, because a proxy that
// buffers a whole upload shows no progress while it passes the upload on.
func (o Options) StallLimit() time.Duration {
	return cmp.Or(o.Stall, max(min(o.Timeout, stall.Limit), o.Timeout/2), stall.Limit)
}

func (o Options) entryLimit() int { return cmp.Or(o.MaxEntries, maxEntries) }

func (o Options) log() *zap.Logger { return cmp.Or(o.Log, zap.NewNop()) }

// env returns the first of the variables that is set. The value of a Kubernetes Secret often ends
// in a newline.
func (o Options) env(names ...string) setting {
	if o.Getenv == nil {
		return setting{}
	}
	for _, name := range names {
		if value := strings.TrimSpace(o.Getenv(name)); value != "" {
			return setting{value: value, origin: name}
		}
	}
	return setting{}
}

// setting is a value, and the variable or the line of a profile that it comes from. It is zero if it
// is not set.
type setting struct{ value, origin string }

func (s setting) isSet() bool  { return s.value != "" }
func (s setting) isTrue() bool { return strings.EqualFold(s.value, "true") }
