package jsonschema

import (
	"math"
	"math/big"
	"strings"

	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/source"
)

type operation uint8

const (
	opAll         operation = iota // All parts hold. A $ref is this with one part.
	opAny                          // At least one part holds.
	opOne                          // Exactly one part holds.
	opNot                          // The only part does not hold.
	opIf                           // If the first part holds, the second does; otherwise the third does.
	opKeywords                     // The keywords hold.
	opUnevaluated                  // The only part holds, and additional and rest hold for what it does not evaluate.
	opUnknown                      // A reference that cannot be followed. It equals only one with the same text.
)

// node is a condition on a JSON value.
type node struct {
	op    operation
	parts []*node
	// text is the reference of an opUnknown, and the property that an opIf tests if it stands for a dependency.
	text string
	*keywords
}

var (
	anything = &node{op: opAll}
	nothing  = &node{op: opKeywords, keywords: newKeywords(0)}
)

// target skips the nodes that only lead to another one. A missing subschema allows anything.
func (n *node) target() *node {
	if n == nil {
		return anything
	}
	for n.op == opAll && len(n.parts) == 1 {
		n = n.parts[0]
	}
	return n
}

// keywords are the assertions of one schema object. A subschema is nil if its keyword is absent.
type keywords struct {
	kinds kinds
	// values are those of enum and const. valueKeys is nil if the schema has neither.
	values    []*jsontree.Value
	valueKeys map[string]bool

	minimum, maximum bound
	multipleOf       *big.Rat

	length  span
	pattern *pattern

	itemCount     span
	prefix        []*node
	rest          *node
	unique        bool
	contains      *node
	containsCount span
	// containsEvaluates tells that unevaluatedItems skips the items that match contains, as it does from draft 2020-12.
	containsEvaluates bool

	propertyCount span
	required      []string
	names         []string // The keys of properties, sorted.
	properties    map[string]*node
	patterns      []patternProperty
	additional    *node
	propertyNames *node
}

type patternProperty struct {
	pattern *pattern
	schema  *node
}

func newKeywords(allowed kinds) *keywords {
	return &keywords{kinds: allowed, length: anyCount, itemCount: anyCount, propertyCount: anyCount}
}

// item returns the subschema for a position in an array.
func (k *keywords) item(position int) *node {
	if position < len(k.prefix) {
		return k.prefix[position]
	}
	return k.rest.target()
}

// kinds is a set of disjoint types of values.
type kinds uint8

const (
	kindNull kinds = 1 << iota
	kindBoolean
	kindInteger
	kindFraction
	kindString
	kindArray
	kindObject

	kindNumber = kindInteger | kindFraction
	allKinds   = kindObject<<1 - 1
)

var typeNames = [...]struct {
	name  string
	kinds kinds
}{
	{"object", kindObject}, {"array", kindArray}, {"string", kindString}, {"number", kindNumber},
	{"integer", kindInteger}, {"boolean", kindBoolean}, {"null", kindNull},
}

func (k kinds) String() string {
	var names []string
	for _, t := range typeNames {
		if k&t.kinds == t.kinds {
			names = append(names, t.name)
			k &^= t.kinds
		}
	}
	if k != 0 {
		names = append(names, "number with a fraction")
	}
	return strings.Join(names, " or ")
}

// each yields the single kinds of the set.
func (k kinds) each(yield func(kinds) bool) {
	for kind := kindObject; kind != 0; kind >>= 1 {
		if k&kind != 0 && !yield(kind) {
			return
		}
	}
}

// span is the range of a count, both ends included.
type span struct{ min, max int }

var anyCount = span{0, math.MaxInt}

func (s span) and(other span) span { return span{max(s.min, other.min), min(s.max, other.max)} }
func (s span) has(count int) bool  { return s.min <= count && count <= s.max }

// bound is a minimum or a maximum. value is nil if there is none.
type bound struct {
	value     *big.Rat
	exclusive bool
}

// The direction in which a bound allows values.
const (
	upwards   = 1
	downwards = -1
)

// implies reports whether all values that b allows are allowed by other.
func (b bound) implies(other bound, direction int) bool {
	if other.value == nil || b.value == nil {
		return other.value == nil
	}
	order := b.value.Cmp(other.value) * direction
	return order > 0 || order == 0 && (b.exclusive || !other.exclusive)
}

func (b bound) and(other bound, direction int) bound {
	if b.implies(other, direction) {
		return b
	}
	return other
}

// forIntegers returns the nearest integer that b allows, as an inclusive bound.
func (b bound) forIntegers(direction int) bound {
	if b.value == nil || b.value.IsInt() && !b.exclusive {
		return b
	}
	nearest := new(big.Int).Div(b.value.Num(), b.value.Denom()) // Rounds down.
	if direction == upwards || b.value.IsInt() {
		nearest.Add(nearest, big.NewInt(int64(direction)))
	}
	return bound{value: new(big.Rat).SetInt(nearest)}
}

func (b bound) String() string {
	switch {
	case b.value == nil:
		return "none"
	case b.exclusive:
		return decimal(b.value) + " (exclusive)"
	}
	return decimal(b.value)
}

func decimal(number *big.Rat) string {
	digits, _ := number.FloatPrec()
	return number.FloatString(digits)
}

func isMultiple(number, of *big.Rat) bool { return new(big.Rat).Quo(number, of).IsInt() }

// valueKey returns a text that is equal for equal values.
func valueKey(v *jsontree.Value) string {
	return v.Rewrite(true, func(literal string) string {
		if number := source.ExactNumber(literal); number != nil {
			return number.RatString()
		}
		return literal
	}).String()
}
