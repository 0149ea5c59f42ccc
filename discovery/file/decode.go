package file

import (
	"encoding/json/v2"
	"fmt"
	"regexp"
	"strconv"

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

	line position
}

// position is the line where a YAML value begins.
type position int

// UnmarshalYAML reads only the value's position.
func (l *position) UnmarshalYAML(n *yaml.Node) error {
	*l = position(n.Line)
	return nil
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
	if n.Kind != yaml.ScalarNode {
		return fmt.Errorf("line %d: want a number from 1 to 65535", n.Line)
	}
	*p = port(n.Value)
	var number float64
	if n.Decode(&number) == nil {
		*p = portOf(number)
	}
	return nil
}

// UnmarshalYAML keeps the line for messages. With this signature, the decoder still refuses unknown keys.
func (e *entry) UnmarshalYAML(decode func(any) error) error {
	type plainEntry entry
	if err := decode(&e.line); err != nil {
		return err
	}
	return decode((*plainEntry)(e))
}

// wanted describes a Go type of the document in the terms of the file.
func wanted(goType string) string {
	return map[string]string{
		"file.document": "the key 'peers' with a list", "[]file.entry": "a list of peers",
		"file.entry": peerShape, "file.plainEntry": peerShape, "[]string": "a list of URLs", "string": "a text",
	}[goType]
}

const peerShape = "a peer with host and port, or with peerURLs"

var (
	wrongType = regexp.MustCompile(`(?s)^(line \d+): cannot unmarshal .* into (\S+)$`)
	wrongKey  = regexp.MustCompile(`(?s)^(line \d+): field (.*) (not found|already set) in type (\S+)$`)
)

// withoutGoTypes rewords a message of the YAML decoder.
func withoutGoTypes(msg string) string {
	if m := wrongType.FindStringSubmatch(msg); m != nil {
		return m[1] + ": want " + wanted(m[2])
	}
	switch m := wrongKey.FindStringSubmatch(msg); {
	case m == nil:
		return msg
	case m[3] == "already set":
		return m[1] + ": " + repeatedKey(m[2])
	default:
		return m[1] + ": " + unknownKey(m[2], m[4] == "file.document")
	}
}

func repeatedKey(key string) string { return fmt.Sprintf("key %q occurs twice", key) }

func unknownKey(key string, atTop bool) string {
	if atTop {
		return fmt.Sprintf("unknown key %q; known are peers", key)
	}
	return fmt.Sprintf("unknown key %q; known are name, host, port, peerURLs, clientURLs", key)
}
