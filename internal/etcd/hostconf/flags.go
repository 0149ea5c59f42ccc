package hostconf

import (
	"fmt"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/flagname"
)

// parseFlags reads a command line that has only flags, as those of etcd and of the prefix do. A word
// without a dash can then only be the value of the flag before it, so no table of flags is needed.
func parseFlags(args []string) ([]Flag, error) {
	var flags []Flag
	for i := 0; i < len(args); i++ {
		name, value, hasValue := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		if !strings.HasPrefix(args[i], "-") || name == "" {
			// The word is not quoted, because it may be a part of a secret.
			return nil, fmt.Errorf("argument %d is not a flag", i+1)
		}
		if !hasValue {
			value = "true"
			if i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") {
				i++
				value = args[i]
			}
		}
		flags = append(flags, Flag{Name: name, Value: value})
	}
	return flags, nil
}

// addEtcdFlags stores etcd's flags as variables. As in etcd, the last of a repeated flag counts.
func (f *File) addEtcdFlags(args []string) error {
	flags, err := parseFlags(args)
	if err != nil {
		return err
	}
	for _, flag := range flags {
		f.Variables["ETCD_"+flagname.ToVariable(flag.Name)] = flag.Value
	}
	return nil
}

func isEtcdVariable(name string) bool { return strings.HasPrefix(name, "ETCD_") }
