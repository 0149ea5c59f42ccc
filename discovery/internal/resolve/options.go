package resolve

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/shell"
)

// Options are those of every source that asks DNS for its members.
type Options struct {
	Servers   []netip.AddrPort // server=IP[:PORT], may be repeated
	Family    int              // family=4|6: ask only for addresses of that family; 0: both
	HashNames bool             // hash-names=allow: allow names that change with the address

	Source url.URL // the whole source, for hints
}

// CheckStable refuses names that change with the address. With hash-names=allow, it marks the
// peers AsIs instead. details show where the names come from.
func (o *Options) CheckStable(peers []discovery.Peer, details ...string) error {
	for i := range peers {
		peers[i].AsIs = o.HashNames
	}
	if err := discovery.CheckStable(peers); err != nil {
		e := AsError(err, details...)
		allowing := o.Source
		allowing.RawQuery = strings.TrimPrefix(allowing.RawQuery+"&hash-names=allow", "&")
		e.Hints = append(e.Hints, "to accept such names, set --discovery "+shell.Word(allowing.String()))
		return e
	}
	return nil
}

// ReadOptions reads the query of a source. own has a reader for each option that only this
// source has.
func ReadOptions(query string, own map[string]func(value string) error) (Options, error) {
	var o Options
	values, err := url.ParseQuery(query)
	if err != nil {
		return o, err
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		list := values[key]
		if len(list) > 1 && key != "server" {
			return o, fmt.Errorf("option %s is given %d times", hosturl.ExcerptName(key), len(list))
		}
		if err := o.read(key, list, own); err != nil {
			return o, fmt.Errorf("option %s: %w", hosturl.ExcerptName(key), err)
		}
	}
	return o, nil
}

func (o *Options) read(key string, list []string, own map[string]func(value string) error) error {
	value := list[0]
	switch key {
	case "hash-names":
		o.HashNames = value == "allow"
		if !o.HashNames {
			return fmt.Errorf("%q, want allow", value)
		}
	case "family":
		switch value {
		case "4":
			o.Family = 4
		case "6":
			o.Family = 6
		default:
			return fmt.Errorf("%q, want 4 or 6", value)
		}
	case "server":
		for _, s := range list {
			at, err := hosturl.Address(s, 53)
			if err != nil {
				return err
			}
			o.Servers = append(o.Servers, at)
		}
	default:
		if read, known := own[key]; known {
			return read(value)
		}
		return errors.New("unknown; known are " + strings.Join(slices.Sorted(maps.Keys(own)), ", ") + ", hash-names, family, server")
	}
	return nil
}
