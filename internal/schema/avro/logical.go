package avro

import (
	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/logical"
)

// Logical describes the JSON that Decode returns.
func (s *Schema) Logical() logical.Type { return logicalNode{s.root} }

type logicalNode struct{ *node }

func (n logicalNode) Meaning() logical.Meaning {
	m := logical.Named(n.logicalType())
	if name := n.json.Get("connect.name"); name != nil && m.Kind == logical.Plain { // Connect's AvroConverter writes it.
		m = logical.Named(name.Text)
	}
	switch n.kind {
	case "union":
		m.Kind = logical.Union
	case "bytes", "fixed": // Decode has already turned a decimal into a number.
		m.Kind = logical.Bytes
	}
	m.Latin1 = true
	return m
}

// timeOf returns the number for the text of a date or a time, if that is the type's meaning.
func (n *node) timeOf(v *jsontree.Value) (int64, bool) {
	if !v.Is(jsontree.String) {
		return 0, false
	}
	return logicalNode{n}.Meaning().ParseTime(v.Text)
}

func (n logicalNode) Member(position int, name string) logical.Type {
	switch {
	case n.element != nil:
		return logicalNode{n.element}
	case position < len(n.fields):
		return logicalNode{n.fields[position].typ}
	}
	for _, branch := range n.branches {
		if branch.label() == name {
			return logicalNode{branch}
		}
	}
	return nil
}
