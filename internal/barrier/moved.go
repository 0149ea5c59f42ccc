package barrier

import (
	"time"

	"github.com/etcdinit/etcdinit/internal/peertls"
)

// TLS has moved to package peertls.
type TLS = peertls.Config

// ComesFrom has moved to package peertls.
const ComesFrom = peertls.ComesFrom

// CheckOwnCert has moved to package peertls.
func CheckOwnCert(c peertls.Config, host string, now time.Time) []string {
	return peertls.CheckOwnCert(c, host, now)
}

// PEMList has moved to package peertls.
func PEMList(path string) bool { return peertls.PEMList(path) }

// NoAnswerWithin is replaced by CauseTimeout.
const NoAnswerWithin = "no answer within "
