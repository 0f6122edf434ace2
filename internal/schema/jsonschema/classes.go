package jsonschema

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// classify numbers the nodes below the roots from 1, so that nodes with one number say the same, wherever they stand.
// It begins with the nodes that look alike, and splits each class until the children of its members agree too. If that
// takes too long, every node gets a class of its own.
func classify(roots ...*node) map[*node]int {
	var nodes []*node
	positions := map[*node]int{}
	position := func(n *node) int {
		n = n.target()
		if positions[n] == 0 {
			nodes = append(nodes, n)
			positions[n] = len(nodes)
		}
		return positions[n] - 1
	}
	for _, root := range roots {
		position(root)
	}
	var children [][]int
	var classes []int
	signatures := map[string]int{}
	class := func(signature []byte) int {
		if signatures[string(signature)] == 0 {
			signatures[string(signature)] = len(signatures) + 1
		}
		return signatures[string(signature)]
	}
	for i := 0; i < len(nodes); i++ {
		var below []int
		for _, child := range nodes[i].children() {
			below = append(below, position(child))
		}
		children = append(children, below)
		classes = append(classes, class(nodes[i].signature()))
	}
	var signature []byte
	for count, steps := 0, 0; count != len(signatures); {
		if steps > maxSteps {
			return positions
		}
		count = len(signatures)
		clear(signatures)
		refined := make([]int, len(nodes))
		for i, below := range children {
			signature = binary.AppendUvarint(signature[:0], uint64(classes[i]))
			for _, child := range below {
				signature = binary.AppendUvarint(signature, uint64(classes[child]))
			}
			refined[i] = class(signature)
			steps += 1 + len(below)/8
		}
		classes = refined
	}
	for i, n := range nodes {
		positions[n] = classes[i]
	}
	return positions
}

// children returns the subschemas in an order that the signature determines.
func (n *node) children() []*node {
	children := slices.Clone(n.parts)
	if n.keywords == nil {
		return children
	}
	children = append(append(children, n.prefix...), n.rest, n.contains, n.additional, n.propertyNames)
	for _, name := range n.names {
		children = append(children, n.properties[name])
	}
	for _, p := range n.patterns {
		children = append(children, p.schema)
	}
	return slices.DeleteFunc(children, func(child *node) bool { return child == nil })
}

// signature describes all of a node but its children.
func (n *node) signature() []byte {
	out := fmt.Appendf(nil, "%d %d %q", n.op, len(n.parts), n.text)
	k := n.keywords
	if k == nil {
		return out
	}
	var patterns []string
	for _, p := range k.patterns {
		patterns = append(patterns, p.pattern.text)
	}
	if k.pattern != nil {
		out = fmt.Appendf(out, "%q", k.pattern.text)
	}
	out = fmt.Appendf(out, " %q %q %q %q", lists.SortedKeys(k.valueKeys), k.required, k.names, patterns)
	return fmt.Appendln(out, uint8(k.kinds), k.valueKeys != nil, k.minimum, k.maximum, bound{value: k.multipleOf},
		k.length, k.itemCount, len(k.prefix), k.unique, k.containsCount, k.containsEvaluates, k.propertyCount,
		k.rest != nil, k.contains != nil, k.additional != nil, k.propertyNames != nil)
}
