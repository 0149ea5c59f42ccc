package etcdconf

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// WildcardURLs returns the listen URLs at which etcd would serve peers or clients on all addresses.
func (c *Config) WildcardURLs() []string {
	return slices.DeleteFunc(slices.Concat(c.ListenPeerURLs, c.ListenClientURLs, c.listenClientHTTPURLs()), func(raw string) bool {
		l, ok := listener(raw)
		return !ok || l.Unix() || !hosturl.Wildcard(l.Host)
	})
}

func (c *Config) listenClientHTTPURLs() []string {
	return strings.FieldsFunc(c.settings["listen-client-http-urls"].value, func(r rune) bool { return r == ',' || r == ' ' })
}

// NarrowListenURLs gives a handoff the listen URLs with addr in place of each wildcard. URLs
// without a wildcard are passed on, too, because they may come from the environment file that this
// handoff replaces.
func (c *Config) NarrowListenURLs(h *Handoff, addr netip.Addr) {
	h.ListenPeerURLs = ListenSelf(c.ListenPeerURLs, addr)
	h.ListenClientURLs = ListenSelf(c.ListenClientURLs, addr)
	h.ListenClientHTTPURLs = ListenSelf(c.listenClientHTTPURLs(), addr)
}

// ListenSelfIgnored is the refusal of a start at which etcd would not get the URLs of --listen-self. fix
// is a way to let it get them, or "".
func (c *Config) ListenSelfIgnored(cause, fix string) *exit.Error {
	e := &exit.Error{
		Status: exit.Config, Reason: exit.ReasonListenSelfIgnored,
		Msg:     "--listen-self cannot be applied, so etcd would listen on all addresses",
		Details: []string{exit.Detail("cause", cause), exit.Detail("listen URLs", strings.Join(c.WildcardURLs(), ","))},
		Hints:   []string{"write this member's address into the listen URLs, and remove --listen-self"},
	}
	if fix != "" {
		e.Hints = slices.Insert(e.Hints, 0, fix)
	}
	return e
}

// CheckFileChangeable returns why the configuration file cannot take a handoff, or nil if it can.
func (c *Config) CheckFileChangeable(h Handoff) error {
	if !bytes.ContainsAny(c.doc, "&<") { // there is no anchor and no merge key
		return nil
	}
	_, err := c.resolve(h)
	return err
}

// onlyNarrowed returns the configuration file with the listen URLs of a handoff, and no other change.
func (c *Config) onlyNarrowed(h Handoff) ([]byte, error) {
	flags := slices.DeleteFunc(h.flags(), func(f Flag) bool { return !strings.HasPrefix(f.Name, "listen-") })
	if len(flags) == 0 || len(c.WildcardURLs()) == 0 {
		return c.doc, nil
	}
	refusal := c.ListenSelfIgnored("a YAML anchor or merge key in "+c.File+" keeps the listen URLs from being changed",
		"write the listen URLs without an anchor or a merge key")
	d, err := c.document()
	if err != nil || d.mapping() == nil {
		return nil, refusal
	}
	for _, f := range flags {
		set(d.mapping(), allKeys()[f.Name].node(f.Value), f.Name)
	}
	out, err := encode(d.root)
	if err != nil {
		return nil, refusal
	}
	d, err = parseFile(c.File, out)
	if err != nil || slices.ContainsFunc(flags, func(f Flag) bool { return !hasValue(f.Name, d.value(allKeys()[f.Name]), f.Value) }) {
		return nil, refusal
	}
	return out, nil
}
