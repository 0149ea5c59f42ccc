package yamlkeys

import (
	"cmp"
	"fmt"

	"go.yaml.in/yaml/v3"
)

// The limits of a document, with all aliases expanded.
const (
	maxSize  = 1 << 20
	maxNodes = 10000
	maxDepth = 32
)

// LimitError reports a document that exceeds a limit.
type LimitError struct {
	Line int
	Msg  string
}

func (e *LimitError) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Msg) }

// checkLimits returns a *LimitError if a document is too large or nested too deeply.
func checkLimits(document *yaml.Node) error {
	for _, top := range document.Content {
		if err := new(expansion).add(top, 0, 0); err != nil {
			return err
		}
	}
	return nil
}

// expansion measures a document as if its aliases were expanded, without expanding them.
type expansion struct{ nodes, size int }

// add counts a node. pathLen is the length of the keys above it, which a caller may store with each value.
func (e *expansion) add(n *yaml.Node, depth, pathLen int) error {
	e.nodes++
	e.size += len(n.Value) + pathLen
	switch {
	case depth > maxDepth:
		return &LimitError{n.Line, fmt.Sprintf("nested too deeply: the limit is %d levels", maxDepth)}
	case e.nodes > maxNodes || e.size > maxSize:
		return &LimitError{n.Line, fmt.Sprintf("too large with aliases expanded: the limit is %d items and %d KiB", maxNodes, maxSize>>10)}
	case n.Alias != nil:
		return e.add(n.Alias, depth+1, pathLen)
	}
	for i, inner := range n.Content {
		keyLen := 0
		if n.Kind == yaml.MappingNode && i%2 == 1 {
			key := n.Content[i-1]
			keyLen = len(cmp.Or(key.Alias, key).Value)
		}
		if err := e.add(inner, depth+1, pathLen+keyLen); err != nil {
			return err
		}
	}
	return nil
}
