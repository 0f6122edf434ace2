package jsonschema

import (
	"fmt"
	"math"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// compare returns the reasons why a value with these facts may violate the reader's keywords.
func (c *checker) compare(w facts, r *keywords) (reasons []source.Reason) {
	var refused kinds
	for kind := range w.kinds.each {
		one := w.only(kind)
		if r.kinds&kind == 0 {
			if !c.impossible(one) {
				refused |= kind
			}
		} else if found := c.compareKind(one, r); found != nil && !c.impossible(one) {
			reasons = source.Add(reasons, "", found)
		}
		if refused != 0 && r.kinds == 0 {
			return source.Because("the reader allows no value here, and the writer does")
		}
	}
	switch {
	case refused == 0:
		return reasons
	case w.kinds == allKinds:
		return source.Add(source.Because("the reader's type is %v, and the writer allows any type", r.kinds), "", reasons)
	}
	return source.Add(source.Because("the reader's type %v does not allow the writer's type %v", r.kinds, refused), "", reasons)
}

// compareKind is compare for facts of a single kind.
func (c *checker) compareKind(w facts, r *keywords) []source.Reason {
	if r.valueKeys != nil {
		values, listed := c.values(w)
		if !listed || slices.ContainsFunc(values, func(v *jsontree.Value) bool { return !r.valueKeys[c.key(v)] }) {
			return source.Because("the reader allows only the values of its enum or const, and the writer allows others")
		}
	}
	limits := c.limits(w)
	switch w.kinds {
	case kindInteger, kindFraction:
		return compareNumbers(w, limits, r)
	case kindString:
		reasons := compareSpans(limits.length, r.length, "Length")
		if r.pattern != nil && !some(w, func(k *keywords) bool { return k.pattern != nil && k.pattern.text == r.pattern.text }) {
			reasons = append(reasons, source.Because("the reader requires the pattern %q, and the writer does not",
				source.Shorten(r.pattern.text))...)
		}
		return reasons
	case kindArray:
		return c.compareArrays(w, limits, r)
	case kindObject:
		return c.compareObjects(w, limits, r)
	default:
		return nil
	}
}

// some reports whether any keywords of the facts pass a test.
func some(w facts, test func(*keywords) bool) bool {
	for k := range w.keywords {
		if test(k) {
			return true
		}
	}
	return false
}

func stricter(keyword string, reader, writer any) []source.Reason {
	return source.Because("%s is %v in the reader, and %v in the writer", keyword, reader, writer)
}

func compareSpans(w, r span, keyword string) (reasons []source.Reason) {
	if w.min < r.min {
		reasons = stricter("min"+keyword, r.min, w.min)
	}
	switch {
	case w.max <= r.max:
		return reasons
	case w.max == math.MaxInt:
		return append(reasons, stricter("max"+keyword, r.max, "unlimited")...)
	}
	return append(reasons, stricter("max"+keyword, r.max, w.max)...)
}

func compareNumbers(w facts, limits, r *keywords) (reasons []source.Reason) {
	if !limits.minimum.implies(r.minimum, upwards) {
		reasons = stricter("the minimum", r.minimum, limits.minimum)
	}
	if !limits.maximum.implies(r.maximum, downwards) {
		reasons = append(reasons, stricter("the maximum", r.maximum, limits.maximum)...)
	}
	divides := func(k *keywords) bool { return k.multipleOf != nil && isMultiple(k.multipleOf, r.multipleOf) }
	if r.multipleOf != nil && !divides(limits) && !some(w, divides) {
		reasons = append(reasons, source.Because("the reader requires a multiple of %s, and the writer does not",
			decimal(r.multipleOf))...)
	}
	return reasons
}

func (c *checker) compareArrays(w facts, limits, r *keywords) []source.Reason {
	reasons := compareSpans(limits.itemCount, r.itemCount, "Items")
	if r.unique && !limits.unique && limits.itemCount.max > 1 {
		reasons = append(reasons, source.Because("the reader requires unique items, and the writer does not")...)
	}
	// The position after the longest tuple stands for all later ones.
	rest := max(len(limits.prefix), len(r.prefix))
	for i := 0; i <= rest && i < limits.itemCount.max && c.err == nil; i++ {
		step := "[]"
		if i < rest {
			step = fmt.Sprintf("[%d]", i)
		}
		reasons = source.Add(reasons, step, c.covers(c.item(w, i), r.item(i)))
	}
	if r.contains != nil && !c.contains(w, limits, r) {
		reasons = source.Add(reasons, "", source.Because(`the writer's arrays may not satisfy the reader's "contains"`))
	}
	return reasons
}

func (c *checker) contains(w facts, limits, r *keywords) bool {
	within := func(a, b *node) bool { return c.covers(c.and(unknown, a), b) == nil }
	enough := r.containsCount.min == 0 || some(w, func(k *keywords) bool {
		return k.contains != nil && k.containsCount.min >= r.containsCount.min && within(k.contains, r.contains)
	})
	fewEnough := limits.itemCount.max <= r.containsCount.max || some(w, func(k *keywords) bool {
		return k.contains != nil && k.containsCount.max <= r.containsCount.max && within(r.contains, k.contains)
	})
	return enough && fewEnough
}

func (c *checker) compareObjects(w facts, limits, r *keywords) []source.Reason {
	reasons := compareSpans(limits.propertyCount, r.propertyCount, "Properties")
	c.spend(len(r.required))
	for _, name := range r.required {
		if _, required := slices.BinarySearch(limits.required, name); !required {
			reasons = source.Add(reasons, "."+name, source.Because("the reader requires this property, and the writer does not"))
		}
	}
	names := slices.Concat(limits.names, r.names)
	lists.Sort(names)
	for _, name := range slices.Compact(names) {
		if len(reasons) < source.MaxReasons && c.err == nil {
			reasons = source.Add(reasons, "."+name, c.compareProperty(w, r, name))
		}
	}
	for _, p := range r.patterns {
		reasons = source.Add(reasons, fmt.Sprintf(".<%s>", p.pattern.text), c.compareUnlisted(w, r, p))
	}
	if r.additional != nil {
		reasons = source.Add(reasons, ".*", c.compareUnlisted(w, r, patternProperty{schema: r.additional}))
	}
	if r.propertyNames != nil && !c.allowsNames(w, r.propertyNames) {
		reasons = source.Add(reasons, "", source.Because("the writer allows names that the reader's propertyNames does not"))
	}
	return reasons
}

func (c *checker) compareProperty(w facts, r *keywords, name string) (reasons []source.Reason) {
	schemas := c.schemasFor(r, name)
	if len(schemas) == 0 {
		return nil
	}
	value := c.property(w, name)
	for _, schema := range schemas {
		reasons = source.Add(reasons, "", c.covers(value, schema))
	}
	switch {
	case reasons == nil:
	case c.lenient && !c.mentions(w, name):
		return nil
	case r.properties[name] == nil && schemas[0].target() == nothing:
		return source.Because("the writer has this property, and the reader lacks it and allows no additional properties")
	case !slices.ContainsFunc(value.is, func(n *node) bool { return c.class(n) != c.class(anything) }) &&
		!some(w, func(k *keywords) bool { return k.properties[name] != nil }):
		return source.Because("the reader has this property, and the writer allows any value under its name, " +
			`because it lacks the property and does not set "additionalProperties": false`)
	}
	return reasons
}

// compareUnlisted compares the properties that neither side lists and to which the reader applies rule: those that match
// its pattern, or if it has none, those that match no pattern of the reader.
func (c *checker) compareUnlisted(w facts, r *keywords, rule patternProperty) []source.Reason {
	var reasons []source.Reason
	covered := some(w, func(k *keywords) bool {
		var found []source.Reason
		possible := c.unlisted(k, r, rule.pattern)
		for _, schema := range possible {
			found = source.Add(found, "", c.covers(c.and(unknown, schema), rule.schema))
		}
		if reasons == nil || k.additional != nil {
			reasons = found
		}
		return found == nil
	})
	if covered {
		return nil
	}
	if reasons == nil {
		reasons = c.covers(unknown, rule.schema)
	}
	if reasons != nil && rule.pattern == nil && rule.schema.target() == nothing {
		return source.Because("the writer allows additional properties, and the reader does not")
	}
	return reasons
}

// unlisted returns subschemas of w, one of which holds for each unlisted property that matches the pattern, or if that
// is nil, for each that matches no pattern of r.
func (c *checker) unlisted(w, r *keywords, matching *pattern) (possible []*node) {
	c.spend(len(w.patterns) * (1 + len(r.patterns)/8))
	for _, p := range w.patterns {
		same := func(other patternProperty) bool { return other.pattern.text == p.pattern.text }
		switch {
		case c.err != nil:
		case matching != nil && matching.text == p.pattern.text:
			return []*node{p.schema}
		case matching != nil && c.mayOverlap(matching, p.pattern), matching == nil && !slices.ContainsFunc(r.patterns, same):
			possible = append(possible, p.schema)
		}
	}
	return append(possible, w.additional.target())
}

func (c *checker) allowsNames(w facts, allowed *node) bool {
	refused := func(name string) bool { return c.validate(allowed, jsontree.NewString(name), nil) != nil }
	if some(w, func(k *keywords) bool { return k.isClosed() && !slices.ContainsFunc(k.names, refused) }) {
		return true
	}
	name := unknown.only(kindString)
	for k := range w.keywords {
		name = c.and(name, k.propertyNames)
	}
	return c.covers(name, allowed) == nil
}
