package exit

import (
	"errors"

	"github.com/etcdinit/etcdinit/seed"
)

// IsSeed reports whether err is a *seed.Error of the given kind.
func IsSeed(err error, kind seed.ErrorKind) bool {
	e, ok := errors.AsType[*seed.Error](err)
	return ok && e.Kind == kind
}
