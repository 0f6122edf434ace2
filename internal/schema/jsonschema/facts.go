package jsonschema

import (
	"encoding/binary"
	"iter"
	"maps"
	"math/big"
	"slices"
	"strconv"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/schema/jsontree"
)

// facts is what is known about a value of the writer. Knowing less is always safe. Facts are never changed.
type facts struct {
	kinds   kinds // It is empty if the facts contradict each other.
	is, not []*node
	// open has the alternatives and conditions in is whose branch is not known.
	open []*node
	// classes has the class of each node in is, and the negated class of each node in not.
	classes map[int]bool
}

var unknown = facts{kinds: allKinds}

func (w facts) only(allowed kinds) facts {
	w.kinds &= allowed
	return w
}

// keywords yields the keywords that hold.
func (w facts) keywords(yield func(*keywords) bool) {
	for _, n := range w.is {
		if n.op == opKeywords && !yield(n.keywords) {
			return
		}
	}
}

// with adds that the value is valid for the nodes in is, and invalid for those in not.
func (c *checker) with(w facts, is, not []*node) facts {
	if !c.spend(4 + len(w.classes)) {
		return facts{}
	}
	classes := make(map[int]bool, len(w.classes)+len(is)+len(not))
	maps.Copy(classes, w.classes)
	w = facts{w.kinds, slices.Clip(w.is), slices.Clip(w.not), slices.Clip(w.open), classes}
	for _, n := range is {
		c.learn(&w, n, true)
	}
	for _, n := range not {
		c.learn(&w, n, false)
	}
	return w
}

func (c *checker) and(w facts, is ...*node) facts { return c.with(w, is, nil) }

func (c *checker) learn(w *facts, n *node, holds bool) {
	n = n.target()
	class := c.class(n)
	if !holds {
		class = -class
	}
	if !c.spend(1) || w.classes[class] {
		return
	}
	if w.classes[-class] {
		w.kinds = 0
	}
	w.classes[class] = true
	if holds {
		w.is = append(w.is, n)
	} else {
		w.not = append(w.not, n)
	}
	switch {
	case n.op == opNot:
		c.learn(w, n.parts[0], !holds)
	case n.op == opAll && holds, n.op == opAny && !holds:
		for _, part := range n.parts {
			c.learn(w, part, holds)
		}
	case !holds, n.op == opUnknown:
	case n.op == opKeywords:
		w.kinds &= n.kinds
	case n.op == opUnevaluated:
		c.learn(w, n.parts[0], true)
		c.learn(w, c.approximate(n, false), true)
	default:
		w.open = append(w.open, n)
	}
}

// positive returns the facts without those that say what the value is not.
func (c *checker) positive(w facts) facts {
	if len(w.not) > 0 {
		w = c.with(w, nil, nil)
		maps.DeleteFunc(w.classes, func(class int, _ bool) bool { return class < 0 })
		w.not = nil
	}
	return w
}

// cases yields the facts for each branch of the open node at a position.
func (c *checker) cases(w facts, position int) iter.Seq[facts] {
	n := w.open[position]
	w.open = slices.Delete(slices.Clone(w.open), position, position+1)
	return func(yield func(facts) bool) {
		if n.op == opIf {
			_ = yield(c.and(w, n.parts[:2]...)) && yield(c.with(w, n.parts[2:], n.parts[:1]))
			return
		}
		for i, part := range n.parts {
			var others []*node
			if n.op == opOne {
				others = slices.Concat(n.parts[:i], n.parts[i+1:])
			}
			if !yield(c.with(w, []*node{part}, others)) || c.err != nil {
				return
			}
		}
	}
}

// goalKey returns a text that is equal for equal facts and an equal class.
func (c *checker) goalKey(w facts, class int) string {
	c.spend(10 + len(w.classes))
	key := binary.AppendVarint(strconv.AppendBool([]byte{byte(w.kinds)}, c.lenient), int64(class))
	for _, class := range lists.SortedKeys(w.classes) {
		key = binary.AppendVarint(key, int64(class))
	}
	key = append(key, 0)
	for _, n := range w.open {
		key = binary.AppendVarint(key, int64(c.class(n)))
	}
	return string(key)
}

// values returns all values that the facts allow, if they allow only listed ones.
func (c *checker) values(w facts) (values []*jsontree.Value, listed bool) {
	if w.kinds&^(kindNull|kindBoolean) == 0 {
		listed = true
		values = []*jsontree.Value{
			{Kind: jsontree.Null, Text: "null"}, {Kind: jsontree.Bool, Text: "true"}, {Kind: jsontree.Bool, Text: "false"},
		}
	}
	for k := range w.keywords {
		if k.valueKeys != nil && (!listed || len(k.values) < len(values)) {
			values, listed = k.values, true
		}
	}
	return slices.DeleteFunc(slices.Clone(values), func(v *jsontree.Value) bool { return !c.allows(w, v) }), listed
}

func (c *checker) allows(w facts, v *jsontree.Value) bool {
	if !c.spend(len(w.classes)) {
		return false
	}
	kind, _ := c.kindOf(v)
	return w.kinds&kind != 0 &&
		!slices.ContainsFunc(w.is, func(n *node) bool { return n.op != opAll && c.validate(n, v, nil) != nil }) &&
		!slices.ContainsFunc(w.not, func(n *node) bool { return c.validate(n, v, nil) == nil })
}

// limits returns the bounds, counts and required properties of all keywords together. w has a single kind.
func (c *checker) limits(w facts) *keywords {
	all := newKeywords(w.kinds)
	for k := range w.keywords {
		c.spend(1 + len(k.required) + len(k.names) + len(k.prefix))
		all.minimum, all.maximum = all.minimum.and(k.minimum, upwards), all.maximum.and(k.maximum, downwards)
		all.length = all.length.and(k.length)
		all.itemCount = all.itemCount.and(k.itemCount)
		all.propertyCount = all.propertyCount.and(k.propertyCount)
		all.unique = all.unique || k.unique
		all.required = append(all.required, k.required...)
		all.names = append(all.names, k.names...)
		if len(k.prefix) > len(all.prefix) {
			all.prefix = k.prefix
		}
		if k.contains != nil {
			all.itemCount.min = max(all.itemCount.min, k.containsCount.min)
		}
		if k.rest.target() == nothing {
			all.itemCount.max = min(all.itemCount.max, len(k.prefix))
		}
		if k.isClosed() {
			all.propertyCount.max = min(all.propertyCount.max, len(k.names))
		}
	}
	lists.Sort(all.required)
	all.required = slices.Compact(all.required)
	all.propertyCount.min = max(all.propertyCount.min, len(all.required))
	if w.kinds == kindInteger {
		all.minimum, all.maximum = all.minimum.forIntegers(upwards), all.maximum.forIntegers(downwards)
		all.multipleOf = big.NewRat(1, 1)
	}
	return all
}

// isClosed reports whether an object can have only the listed properties.
func (k *keywords) isClosed() bool { return k.additional.target() == nothing && len(k.patterns) == 0 }

// property returns the facts about the value of a property. They are contradictory if it cannot be present.
func (c *checker) property(w facts, name string) facts {
	var schemas []*node
	for k := range w.keywords {
		if k.propertyNames != nil && c.validate(k.propertyNames, jsontree.NewString(name), nil) != nil {
			return facts{}
		}
		schemas = append(schemas, c.schemasFor(k, name)...)
	}
	return c.and(unknown, schemas...)
}

// mentions reports whether the writer says anything about a property, in any branch that is still possible.
func (c *checker) mentions(w facts, name string) bool {
	isNamedIn := func(k *keywords) bool {
		_, required := slices.BinarySearch(k.required, name)
		return required || k.properties[name] != nil || slices.ContainsFunc(k.values, func(v *jsontree.Value) bool { return v.Get(name) != nil }) ||
			slices.ContainsFunc(c.schemasFor(k, name), func(n *node) bool { return c.class(n) != c.class(anything) && n.target() != nothing })
	}
	visited := map[*node]bool{}
	for queue := slices.Clone(w.open); len(queue) > 0 && c.spend(1); queue = queue[1:] {
		if n := queue[0]; !visited[n] {
			if n.op == opUnknown || n.keywords != nil && isNamedIn(n.keywords) {
				return true
			}
			visited[n], queue = true, append(queue, n.parts...)
		}
	}
	return some(w, isNamedIn) || slices.ContainsFunc(w.is, func(n *node) bool { return n.op == opUnknown })
}

// item returns the facts about the item at a position.
func (c *checker) item(w facts, position int) facts {
	var schemas []*node
	for k := range w.keywords {
		schemas = append(schemas, k.item(position))
	}
	return c.and(unknown, schemas...)
}

type approximation struct {
	of      *node
	certain bool
}

// approximate turns an opUnevaluated into keywords. If certain is set, they exempt only what is always evaluated, so
// they are at least as strict. Otherwise they exempt all that may be evaluated, so they are at most as strict.
func (c *checker) approximate(n *node, certain bool) *node {
	if known := c.approximations[approximation{n, certain}]; known != nil {
		return known
	}
	out := newKeywords(allKinds)
	out.properties, out.additional, out.rest = map[string]*node{}, n.additional, n.rest
	visited := map[*node]bool{}
	for queue := slices.Clone(n.parts); len(queue) > 0 && c.spend(1); queue = queue[1:] {
		part := queue[0]
		if visited[part] {
			continue
		}
		visited[part] = true
		if part.op == opAll || part.op == opUnevaluated || part.op != opNot && !certain {
			queue = append(queue, part.parts...)
		}
		if part.op == opUnknown && !certain {
			out.additional, out.rest = nil, nil
		}
		if part.keywords != nil {
			c.spend(len(part.names) + len(part.patterns) + len(part.prefix))
			out.exempt(part.keywords, certain)
		}
	}
	out.names = lists.SortedKeys(out.properties)
	result := &node{op: opKeywords, keywords: out}
	c.approximations[approximation{n, certain}] = result
	return result
}

// exempt makes k allow anything in the properties and items that other evaluates.
func (k *keywords) exempt(other *keywords, certain bool) {
	for _, name := range other.names {
		k.properties[name] = anything
	}
	for _, p := range other.patterns {
		k.patterns = append(k.patterns, patternProperty{p.pattern, anything})
	}
	for len(k.prefix) < len(other.prefix) {
		k.prefix = append(k.prefix, anything)
	}
	if other.additional != nil {
		k.additional = nil
	}
	if other.rest != nil || other.containsEvaluates && !certain {
		k.rest = nil
	}
}
