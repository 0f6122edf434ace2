package jsonschema

import (
	"math"
	"math/big"
	"reflect"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// keywords returns the assertions of the subschema, or nil if it has none.
func (o object) keywords() *keywords {
	k := newKeywords(o.types())
	o.values(k)
	k.minimum = o.bound("minimum", "exclusiveMinimum", upwards)
	k.maximum = o.bound("maximum", "exclusiveMaximum", downwards)
	if k.multipleOf = o.number("multipleOf"); k.multipleOf != nil && k.multipleOf.Sign() <= 0 {
		o.invalid("multipleOf", "greater than 0")
		k.multipleOf = nil
	}
	k.length = o.span("minLength", "maxLength", anyCount)
	if text := o.get("pattern", draft4, jsontree.String, "a string"); text != nil {
		k.pattern = o.pattern(text.Text)
	}
	o.arrayKeywords(k)
	o.objectKeywords(k)
	for _, annotation := range []string{"title", "description", "format"} {
		o.get(annotation, draft4, jsontree.String, "a string")
	}
	if k.kinds == allKinds && reflect.DeepEqual(k, newKeywords(allKinds)) {
		return nil
	}
	return k
}

func (o object) types() (allowed kinds) {
	v := o.at.json.Get("type")
	if v == nil {
		return allKinds
	}
	names := []*jsontree.Value{v}
	if v.Is(jsontree.Array) && len(v.Items) > 0 {
		names = v.Items
	}
	for _, name := range names {
		var named kinds
		for _, t := range typeNames {
			if name.Is(jsontree.String) && name.Text == t.name {
				named = t.kinds
			}
		}
		if named == 0 {
			o.invalid("type", "object, array, string, number, integer, boolean or null, or an array of these")
			return allKinds
		}
		allowed |= named
	}
	return allowed
}

func (o object) values(k *keywords) {
	enum := o.get("enum", draft4, jsontree.Array, "an array")
	if constant := o.at.json.Get("const"); constant != nil && o.at.draft >= draft6 {
		key := valueKey(constant)
		allowed := enum == nil || slices.ContainsFunc(enum.Items, func(v *jsontree.Value) bool { return valueKey(v) == key })
		enum = &jsontree.Value{}
		if allowed {
			enum.Items = append(enum.Items, constant)
		}
	}
	if enum == nil {
		return
	}
	k.values, k.valueKeys = enum.Items, make(map[string]bool, len(enum.Items))
	for _, v := range k.values {
		k.valueKeys[valueKey(v)] = true
	}
}

func (o object) number(keyword string) *big.Rat {
	v := o.get(keyword, draft4, jsontree.Number, "a number")
	if v == nil {
		return nil
	}
	number := source.ExactNumber(v.Text)
	if number == nil {
		o.err = source.TooLarge("%v: %q has more digits than the limit of %d", o.at, keyword, source.MaxDigits)
	}
	return number
}

func (o object) bound(inclusive, exclusive string, direction int) bound {
	b := bound{value: o.number(inclusive)}
	v := o.at.json.Get(exclusive)
	if v.Is(jsontree.Bool) {
		if o.at.draft > draft4 {
			o.invalid(exclusive, "a number unless $schema names draft 4")
		}
		b.exclusive = isTrue(v) && b.value != nil
		return b
	}
	if v != nil && o.at.draft == draft4 {
		o.invalid(exclusive, "true or false in draft 4")
	}
	return b.and(bound{value: o.number(exclusive), exclusive: true}, direction)
}

func (o object) span(least, most string, absent span) span {
	return span{o.count(least, absent.min), o.count(most, absent.max)}
}

func (o object) count(keyword string, absent int) int {
	number := o.number(keyword)
	switch {
	case number == nil:
		return absent
	case !number.IsInt() || number.Sign() < 0:
		o.invalid(keyword, "an integer of 0 or more")
		return absent
	case !number.Num().IsInt64() || number.Num().Int64() > math.MaxInt:
		return math.MaxInt
	}
	return int(number.Num().Int64())
}

func (o object) pattern(text string) *pattern {
	if o.patterns[text] == nil {
		o.patterns[text] = &pattern{text: text}
		o.schema.patterns = append(o.schema.patterns, o.patterns[text])
	}
	return o.patterns[text]
}

func (o object) arrayKeywords(k *keywords) {
	k.itemCount = o.span("minItems", "maxItems", anyCount)
	k.unique = isTrue(o.get("uniqueItems", draft4, jsontree.Bool, "true or false"))
	switch {
	case o.at.draft >= draft2020:
		k.prefix, k.rest = o.subschemas("prefixItems"), o.subschema("items", draft4)
	case o.at.json.Get("items").Is(jsontree.Array):
		k.prefix, k.rest = o.subschemas("items"), o.subschema("additionalItems", draft4)
	default:
		k.rest = o.subschema("items", draft4)
	}
	if k.contains = o.subschema("contains", draft6); k.contains == nil {
		return
	}
	k.containsCount, k.containsEvaluates = span{1, math.MaxInt}, o.at.draft >= draft2020
	if o.at.draft >= draft2019 {
		k.containsCount = o.span("minContains", "maxContains", k.containsCount)
	}
}

func (o object) objectKeywords(k *keywords) {
	k.propertyCount = o.span("minProperties", "maxProperties", anyCount)
	if required := o.get("required", draft4, jsontree.Array, "an array of property names"); required != nil {
		k.required = o.names("required", required)
	}
	if properties := o.get("properties", draft4, jsontree.Object, "an object"); properties != nil {
		k.names = lists.Sorted(properties.Names)
		k.properties = make(map[string]*node, len(k.names))
		for i, name := range properties.Names {
			k.properties[name] = o.below("properties/"+name, properties.Items[i])
		}
	}
	if patterns := o.get("patternProperties", draft4, jsontree.Object, "an object"); patterns != nil {
		for _, text := range lists.Sorted(patterns.Names) {
			k.patterns = append(k.patterns, patternProperty{o.pattern(text), o.below("patternProperties/"+text, patterns.Get(text))})
		}
	}
	k.additional = o.subschema("additionalProperties", draft4)
	k.propertyNames = o.subschema("propertyNames", draft6)
}

// names returns the strings of an array, sorted and distinct.
func (o object) names(keyword string, list *jsontree.Value) (names []string) {
	for _, v := range list.Items {
		if v.Is(jsontree.String) {
			names = append(names, v.Text)
		} else {
			o.tolerate(o.at, "%q must list property names, not %s", keyword, v.Brief())
		}
	}
	lists.Sort(names)
	return slices.Compact(names)
}
