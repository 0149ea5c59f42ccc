//go:build !linux

package launch

import (
	"errors"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// inMemory is not possible here.
func inMemory([]byte) (string, error) {
	return "", exit.Usage(errors.New("exec with a configuration file needs --config-out FILE on this system"))
}
