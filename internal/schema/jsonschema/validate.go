package jsonschema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"unicode/utf8"

	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// Decode returns a record without white space. It does not validate it, so that an invalid record can be looked at.
func (s *Schema) Decode(payload []byte, limit int) ([]byte, error) {
	if len(payload) > limit {
		return nil, source.TooLarge("the record exceeds the limit of %d bytes", limit)
	}
	if err := jsontree.CheckDepth(string(payload)); err != nil {
		return nil, err
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, payload); err != nil || !utf8.Valid(payload) {
		return nil, errors.New("the record is not JSON")
	}
	return compact.Bytes(), nil
}

// Encode returns a document without white space if it is valid.
func (s *Schema) Encode(document []byte, account *memory.Account) ([]byte, error) {
	v, err := jsontree.ParseDocument(string(document))
	if err != nil {
		return nil, err
	}
	m := meter{left: maxSteps + 100*len(document), account: account}
	reasons := m.validate(s.root, v, nil)
	switch {
	case m.err != nil:
		return nil, m.err
	case reasons != nil:
		return nil, errors.New(source.Sentences("$", reasons)[0])
	}
	return []byte(v.String()), nil
}

// evaluated holds the positions of the properties or items that a schema has looked at. It is nil if nobody asks.
type evaluated map[int]bool

func (e evaluated) mark(position int) {
	if e != nil {
		e[position] = true
	}
}

// validate returns the first reason why v is not valid, or nil.
func (m *meter) validate(n *node, v *jsontree.Value, seen evaluated) []source.Reason {
	m.depth++
	defer func() { m.depth-- }()
	if !m.spend(2) {
		return []source.Reason{{}}
	}
	switch n.op {
	case opAll:
		for _, part := range n.parts {
			if reasons := m.validate(part, v, seen); reasons != nil {
				return reasons
			}
		}
	case opAny, opOne:
		return m.validateAlternatives(n, v, seen)
	case opNot:
		if m.validate(n.parts[0], v, nil) == nil {
			return source.Because(`the value matches the schema under "not"`)
		}
	case opIf:
		if m.try(n.parts[0], v, seen) == nil {
			return m.validate(n.parts[1], v, seen)
		}
		return m.validate(n.parts[2], v, seen)
	case opKeywords:
		return m.validateKeywords(n.keywords, v, seen)
	case opUnevaluated:
		return m.validateUnevaluated(n, v, seen)
	case opUnknown:
		m.fail(fmt.Errorf("the $ref %s cannot be followed", source.Shorten(n.text)))
	}
	return nil
}

// try validates against a schema that may fail without harm, in which case it has evaluated nothing.
func (m *meter) try(n *node, v *jsontree.Value, seen evaluated) []source.Reason {
	if seen == nil {
		return m.validate(n, v, nil)
	}
	own := evaluated{}
	reasons := m.validate(n, v, own)
	if reasons == nil && m.spend(len(own)) {
		maps.Copy(seen, own)
	}
	return reasons
}

func (m *meter) validateAlternatives(n *node, v *jsontree.Value, seen evaluated) []source.Reason {
	matches := 0
	var deepest []source.Reason
	for _, part := range n.parts {
		reasons := m.try(part, v, seen)
		switch {
		case m.err != nil:
			return reasons
		case reasons == nil:
			matches++
		case reasons[0].Path != "" && (deepest == nil || len(reasons[0].Path) > len(deepest[0].Path)):
			deepest = reasons
		}
	}
	switch {
	case matches == 0 && deepest != nil:
		return deepest
	case matches == 0:
		return source.Because("the value matches none of the schema's alternatives")
	case matches > 1 && n.op == opOne:
		return source.Because("the value matches %d branches of oneOf", matches)
	}
	return nil
}

func (m *meter) validateUnevaluated(n *node, v *jsontree.Value, seen evaluated) []source.Reason {
	own := evaluated{}
	if reasons := m.validate(n.parts[0], v, own); reasons != nil {
		return reasons
	}
	others := n.rest
	if v.Is(jsontree.Object) {
		others = n.additional
	}
	m.spend(len(v.Items))
	for i := range v.Items {
		if !own[i] && others == nil {
			continue
		}
		if !own[i] {
			if reasons := m.validateMember(others, v, i); reasons != nil {
				return reasons
			}
		}
		seen.mark(i)
	}
	return nil
}

// validateMember validates the property or the item of v at a position.
func (m *meter) validateMember(n *node, v *jsontree.Value, position int) []source.Reason {
	reasons := m.validate(n, v.Items[position], nil)
	if reasons == nil {
		return nil
	}
	return source.Add(nil, v.Step(position), reasons)
}

// kindOf returns the kind of a value, and the number if it is one.
func (m *meter) kindOf(v *jsontree.Value) (kinds, *big.Rat) {
	switch v.Kind {
	case jsontree.Null:
		return kindNull, nil
	case jsontree.Bool:
		return kindBoolean, nil
	case jsontree.String:
		return kindString, nil
	case jsontree.Array:
		return kindArray, nil
	case jsontree.Object:
		return kindObject, nil
	default:
	}
	m.spend(10 + len(v.Text))
	number := source.ExactNumber(v.Text)
	if number == nil {
		m.fail(source.TooLarge("the number %s has more digits than the limit of %d", v.Brief(), source.MaxDigits))
		number = new(big.Rat)
	}
	if number.IsInt() {
		return kindInteger, number
	}
	return kindFraction, number
}

func (m *meter) key(v *jsontree.Value) string {
	key := valueKey(v)
	m.spend(2 + len(key)/2)
	return key
}

func (m *meter) validateKeywords(k *keywords, v *jsontree.Value, seen evaluated) []source.Reason {
	kind, number := m.kindOf(v)
	switch {
	case k.kinds == 0:
		return source.Because("no value is allowed here")
	case k.kinds&kind == 0:
		return source.Because("the type must be %v, not %v", k.kinds, kind)
	case k.valueKeys != nil && !k.valueKeys[m.key(v)]:
		return source.Because("the value is not one of those that enum or const allows")
	case number != nil:
		return validateNumber(k, number)
	case kind == kindArray:
		return m.validateArray(k, v, seen)
	case kind == kindObject:
		return m.validateObject(k, v, seen)
	case kind != kindString:
	case m.spend(len(v.Text)/64) && !k.length.has(utf8.RuneCountInString(v.Text)):
		return outside(k.length, utf8.RuneCountInString(v.Text), "Length")
	case k.pattern != nil && !m.matches(k.pattern, v.Text):
		return source.Because("the string does not match the pattern %q", source.Shorten(k.pattern.text))
	}
	return nil
}

func outside(allowed span, count int, keyword string) []source.Reason {
	if count < allowed.min {
		return source.Because("min%s is %d, but the count is %d", keyword, allowed.min, count)
	}
	return source.Because("max%s is %d, but the count is %d", keyword, allowed.max, count)
}

func validateNumber(k *keywords, number *big.Rat) []source.Reason {
	switch at := (bound{value: number}); {
	case !at.implies(k.minimum, upwards):
		return source.Because("the minimum is %v", k.minimum)
	case !at.implies(k.maximum, downwards):
		return source.Because("the maximum is %v", k.maximum)
	case k.multipleOf != nil && !isMultiple(number, k.multipleOf):
		return source.Because("the number must be a multiple of %s", decimal(k.multipleOf))
	}
	return nil
}

func (m *meter) validateArray(k *keywords, v *jsontree.Value, seen evaluated) []source.Reason {
	if !k.itemCount.has(len(v.Items)) {
		return outside(k.itemCount, len(v.Items), "Items")
	}
	contained := 0
	distinct := map[string]bool{}
	for i, item := range v.Items {
		if reasons := m.validateMember(k.item(i), v, i); reasons != nil {
			return reasons
		}
		contains := k.contains != nil && m.validate(k.contains, item, nil) == nil
		if contains {
			contained++
		}
		if i < len(k.prefix) || k.rest != nil || contains && k.containsEvaluates {
			seen.mark(i)
		}
		if k.unique {
			distinct[m.key(item)] = true
		}
	}
	switch {
	case k.unique && len(distinct) < len(v.Items):
		return source.Because("the items must be unique")
	case k.contains != nil && !k.containsCount.has(contained):
		return outside(k.containsCount, contained, "Contains")
	}
	return nil
}

func (m *meter) validateObject(k *keywords, v *jsontree.Value, seen evaluated) []source.Reason {
	if !k.propertyCount.has(len(v.Items)) {
		return outside(k.propertyCount, len(v.Items), "Properties")
	}
	m.spend(len(k.required))
	for _, name := range k.required {
		if v.Get(name) == nil {
			return source.Add(nil, "."+name, source.Because("the required property is missing"))
		}
	}
	for i, name := range v.Names {
		if k.propertyNames != nil && m.validate(k.propertyNames, jsontree.NewString(name), nil) != nil {
			return source.Add(nil, "."+name, source.Because("propertyNames does not allow this name"))
		}
		for _, schema := range m.schemasFor(k, name) {
			if reasons := m.validateMember(schema, v, i); reasons != nil {
				return reasons
			}
			seen.mark(i)
		}
	}
	return nil
}
