//go:build !linux

package launch

import "errors"

// inMemory is not possible here.
func inMemory([]byte) (string, error) {
	return "", usage(errors.New("exec with a configuration file needs --config-out FILE on this system"))
}
