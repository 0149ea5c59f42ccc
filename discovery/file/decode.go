package file

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// document is the complete file.
type document struct {
	Peers []entry `json:"peers" yaml:"peers"`
}

// entry is one peer: a host with a port, or peer URLs.
type entry struct {
	Name       string   `json:"name"       yaml:"name"`
	Host       string   `json:"host"       yaml:"host"`
	Port       port     `json:"port"       yaml:"port"`
	PeerURLs   []string `json:"peerURLs"   yaml:"peerURLs"`
	ClientURLs []string `json:"clientURLs" yaml:"clientURLs"`

	line int
}

// port is a port as the file has it. Templates often put the number in quotes.
type port string

func portOf(number float64) port { return port(strconv.FormatFloat(number, 'f', -1, 64)) }

// UnmarshalJSON accepts any value, so that the check of the entry can name the peer.
func (p *port) UnmarshalJSON(data []byte) error {
	var text string
	var number float64
	switch {
	case json.Unmarshal(data, &text) == nil:
		*p = port(text)
	case json.Unmarshal(data, &number) == nil:
		*p = portOf(number)
	default:
		*p = port(data)
	}
	return nil
}

// UnmarshalYAML accepts each of YAML's spellings of a number.
func (p *port) UnmarshalYAML(n *yaml.Node) error {
	*p = port(n.Value)
	var number float64
	if n.Decode(&number) == nil {
		*p = portOf(number)
	}
	return nil
}

// shape is the form of a value. The decoders' own messages name Go types, so ours describe shapes.
type shape struct {
	want   string
	kind   yaml.Kind
	item   *shape  // of a list
	fields []field // of a mapping
}

type field struct {
	key string
	shape
}

func documentShape() shape {
	text := func(want string) shape { return shape{want: want, kind: yaml.ScalarNode} }
	url := text("a URL")
	urls := shape{want: "a list of URLs", kind: yaml.SequenceNode, item: &url}
	peer := shape{want: "a peer with host and port, or with peerURLs", kind: yaml.MappingNode, fields: []field{
		{"name", text("a text")},
		{"host", text("a host name or an address")},
		{"port", text("a number from 1 to 65535")},
		{"peerURLs", urls},
		{"clientURLs", urls},
	}}
	peers := shape{want: "a list of peers", kind: yaml.SequenceNode, item: &peer}
	return shape{want: "the key 'peers' with a list", kind: yaml.MappingNode, fields: []field{{"peers", peers}}}
}

// check compares a YAML value with its shape. place is the start of a message: the value's key, if it has one.
func (s shape) check(n *yaml.Node, place string) error {
	line := n.Line
	n = unaliased(n)
	switch {
	case n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null":
		return nil
	case n.Kind != s.kind:
		found := map[yaml.Kind]string{yaml.ScalarNode: "a single value", yaml.SequenceNode: "a list", yaml.MappingNode: "a mapping"}[n.Kind]
		return fmt.Errorf("line %d: %swant %s, not %s", line, place, s.want, found)
	case n.Kind == yaml.MappingNode:
		return s.checkFields(n)
	}
	for _, item := range n.Content {
		if err := s.item.check(item, place); err != nil {
			return err
		}
	}
	return nil
}

func (s shape) checkFields(n *yaml.Node) error {
	var known, seen []string
	for _, f := range s.fields {
		known = append(known, f.key)
	}
	for pair := range slices.Chunk(n.Content, 2) {
		line := pair[0].Line
		key := unaliased(pair[0]).Value
		i := slices.Index(known, key)
		if i < 0 {
			return fmt.Errorf("line %d: unknown key %q; known are %s", line, key, strings.Join(known, ", "))
		}
		if slices.Contains(seen, key) {
			return fmt.Errorf("line %d: key %q occurs twice", line, key)
		}
		seen = append(seen, key)
		if err := s.fields[i].check(pair[1], key+": "); err != nil {
			return err
		}
	}
	return nil
}

func unaliased(n *yaml.Node) *yaml.Node {
	if n.Alias != nil {
		return n.Alias
	}
	return n
}

// UnmarshalYAML checks the shape of the whole document first.
func (d *document) UnmarshalYAML(n *yaml.Node) error {
	if err := documentShape().check(n, ""); err != nil {
		return err
	}
	type plain document
	return n.Decode((*plain)(d))
}

// UnmarshalYAML keeps the line for messages.
func (e *entry) UnmarshalYAML(n *yaml.Node) error {
	type plain entry
	e.line = n.Line
	return n.Decode((*plain)(e))
}

// jsonTypeError describes a JSON value of the wrong type.
func jsonTypeError(e *json.UnmarshalTypeError) error {
	s := documentShape()
	place := ""
	for key := range strings.SplitSeq(e.Field, ".") {
		if s.item != nil && len(s.item.fields) > 0 {
			s = *s.item
		}
		if i := slices.IndexFunc(s.fields, func(f field) bool { return strings.EqualFold(f.key, key) }); i >= 0 {
			place = s.fields[i].key + ": "
			s = s.fields[i].shape
		}
	}
	if s.item != nil && e.Type.Kind() != reflect.Slice { // the list is right, and one of its items is not
		s = *s.item
	}
	return fmt.Errorf("%swant %s, not a JSON %s", place, s.want, e.Value)
}

// likelyCause names the first line with a common cause of YAML errors, which the parser's message does
// not show. The result is "" or the end of a message.
func likelyCause(text string) string {
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimLeft(line, " ")
		var cause string
		switch {
		case strings.HasPrefix(strings.TrimSpace(line), "#"):
			continue
		case strings.HasPrefix(line, "\t"):
			cause = "is indented with a tab"
		case strings.HasPrefix(line, "```"):
			cause = "is a Markdown fence"
		case strings.HasPrefix(line, "//"):
			cause = "is a // comment"
		case strings.ContainsAny(line, "\u00a0\u202f"):
			cause = "contains a no-break space"
		default:
			continue
		}
		return fmt.Sprintf(" (line %d %s)", i+1, cause)
	}
	return ""
}
