package jsonschema

import (
	"cmp"
	"fmt"
	"slices"
	"unicode"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// Schema is a parsed JSON Schema.
type Schema struct {
	json     *jsontree.Value
	root     *node
	patterns []*pattern
	flaws    source.Flaws
}

// Canonical returns the schema without white space.
func (s *Schema) Canonical() string { return s.json.String() }

// Normalized returns the schema without white space, and with the members of all objects sorted.
func (s *Schema) Normalized() string { return s.json.Rewrite(true, nil).String() }

// Value returns a text that is equal for two schemas if they are the same JSON value. Registries spell numbers differently.
func (s *Schema) Value() string { return valueKey(s.json) }

// Names returns the title, by which serializers know the schema.
func (s *Schema) Names() []string {
	if title := s.json.Get("title"); title.Is(jsontree.String) {
		return []string{title.Text}
	}
	return nil
}

// Flaws returns the keywords with invalid values, and the references that lead nowhere. The error says that a limit is exceeded.
func (s *Schema) Flaws(account *memory.Account) (source.Flaws, error) {
	flaws, m := s.flaws.Clone(), meter{left: maxSteps, account: account}
	for _, p := range s.patterns {
		if err := p.check(&m); err != nil && m.err == nil {
			flaws.Add("%v", err)
		}
	}
	return flaws, m.err
}

// Cost estimates the most memory that parsing and printing a schema take.
func Cost(file *source.File) (bytes int64) {
	for _, text := range file.Texts() {
		bytes += 4 * jsontree.Cost(text)
		for name := range jsontree.Strings(text) {
			if name == "$id" || name == "id" {
				bytes += 3 * maxAddressBytes // it is resolved against the enclosing address
			}
		}
		for i := 1; i < len(text); i++ {
			if (text[i] == 'e' || text[i] == 'E') && unicode.IsDigit(rune(text[i-1])) {
				bytes += 5 * source.MaxDigits // an exponent is expanded
			}
		}
	}
	return bytes
}

type parser struct {
	*index
	queue    []*place // The subschemas whose nodes are still empty.
	filled   []*place
	patterns map[string]*pattern
	schema   *Schema
	// unused is set while the parser reads definitions to which nothing refers.
	unused bool
	err    error
}

// Parse parses a schema. It ignores a keyword whose value is invalid, and leaves the report to Flaws.
func Parse(file *source.File) (*Schema, error) {
	x, err := newIndex(file)
	if err != nil {
		return nil, err
	}
	s := &Schema{json: x.root.json}
	p := &parser{index: x, patterns: map[string]*pattern{}, schema: s}
	s.root = p.nodeOf(x.root)
	p.drain()
	p.breakCycles()
	p.unused = true
	for _, at := range x.ordered {
		if at.resource.file == file {
			p.nodeOf(at)
		}
	}
	p.drain()
	if p.err != nil {
		return nil, p.err
	}
	return s, nil
}

func (p *parser) tolerate(at *place, format string, args ...any) {
	p.schema.flaws.Add("%v: "+format, append([]any{at}, args...)...)
}

// nodeOf returns the node of a subschema. drain fills it, so that long chains of references need no deep recursion.
func (p *parser) nodeOf(at *place) *node {
	switch {
	case at.node != nil:
	case at.json.Is(jsontree.Object):
		at.node = &node{}
		p.queue = append(p.queue, at)
	case isTrue(at.json):
		at.node = anything
	case at.json.Is(jsontree.Bool):
		at.node = nothing
	default:
		p.tolerate(at, "a schema is an object, true or false, not %s", at.json.Brief())
		at.node = anything
	}
	return at.node
}

func (p *parser) drain() {
	for ; len(p.queue) > 0; p.queue = p.queue[1:] {
		o := object{p, p.queue[0]}
		*o.at.node = o.parse()
		p.filled = append(p.filled, o.at)
	}
}

// breakCycles replaces the references by which a schema applies itself to the same value again.
func (p *parser) breakCycles() {
	heights := map[*node]int{} // It is -1 while a node's parts are visited.
	var visit func(at *place, n *node, depth int) int
	visit = func(at *place, n *node, depth int) int {
		if depth+heights[n] > 2*source.MaxDepth {
			p.err = source.TooLarge("%v: a chain of $ref and subschemas exceeds the limit of %d", at, 2*source.MaxDepth)
		}
		if height, visited := heights[n]; visited || p.err != nil {
			return height
		}
		heights[n] = -1
		height := 0
		for i, part := range n.parts {
			below := visit(at, part, depth+1)
			if below < 0 {
				p.tolerate(at, "a $ref leads back to its own schema without entering a property or an item")
				n.parts[i] = &node{op: opUnknown, text: "in a cycle at " + at.String()}
			}
			height = max(height, below+1)
		}
		heights[n] = height
		return height
	}
	for _, at := range p.filled {
		visit(at, at.node, 0)
	}
}

// object reads the keywords of one subschema.
type object struct {
	*parser
	at *place
}

// get returns the value of a keyword if the draft has it, which is from since on, and the value is of this kind.
func (o object) get(keyword string, since draft, kind jsontree.Kind, expected string) *jsontree.Value {
	v := o.at.json.Get(keyword)
	if v == nil || o.at.draft < since {
		return nil
	}
	if v.Kind != kind {
		o.invalid(keyword, expected)
		return nil
	}
	return v
}

func (o object) invalid(keyword, expected string) {
	o.tolerate(o.at, "%q must be %s, not %s", keyword, expected, o.at.json.Get(keyword).Brief())
}

func (o object) below(step string, v *jsontree.Value) *node { return o.nodeOf(o.child(o.at, step, v)) }

// subschema returns the value of a keyword as a schema, or nil.
func (o object) subschema(keyword string, since draft) *node {
	if v := o.at.json.Get(keyword); v != nil && o.at.draft >= since {
		return o.below(keyword, v)
	}
	return nil
}

func (o object) subschemas(keyword string) (nodes []*node) {
	list := o.get(keyword, draft4, jsontree.Array, "an array of schemas")
	if list == nil {
		return nil
	}
	for i, v := range list.Items {
		nodes = append(nodes, o.below(fmt.Sprint(keyword, "/", i), v))
	}
	return nodes
}

func (o object) parse() node {
	var parts []*node
	if target := o.reference("$ref", draft4, o.resolve); target != nil {
		parts = append(parts, target)
		if o.at.draft <= draft7 { // These drafts ignore all that stands next to $ref.
			return node{parts: parts}
		}
	}
	if k := o.keywords(); k != nil {
		parts = append(parts, &node{op: opKeywords, keywords: k})
	}
	parts = append(parts, o.reference("$recursiveRef", draft2019, o.resolveDynamic))
	parts = append(parts, o.reference("$dynamicRef", draft2020, o.resolveDynamic))
	parts = append(parts, o.subschemas("allOf")...)
	parts = append(parts, o.alternatives("anyOf", opAny), o.alternatives("oneOf", opOne))
	if not := o.subschema("not", draft4); not != nil {
		parts = append(parts, &node{op: opNot, parts: []*node{not}})
	}
	if condition := o.subschema("if", draft7); condition != nil {
		then, otherwise := cmp.Or(o.subschema("then", draft7), anything), cmp.Or(o.subschema("else", draft7), anything)
		parts = append(parts, &node{op: opIf, parts: []*node{condition, then, otherwise}})
	}
	if o.at.draft <= draft7 {
		parts = append(parts, o.dependencies("dependencies")...)
	} else {
		parts = slices.Concat(parts, o.dependencies("dependentRequired"), o.dependencies("dependentSchemas"))
	}
	all := node{parts: slices.DeleteFunc(parts, func(n *node) bool { return n == nil })}
	properties, items := o.subschema("unevaluatedProperties", draft2019), o.subschema("unevaluatedItems", draft2019)
	if properties == nil && items == nil {
		return all
	}
	return node{op: opUnevaluated, parts: []*node{&all}, keywords: &keywords{additional: properties, rest: items}}
}

func (o object) reference(keyword string, since draft, resolve func(*place, string) *place) *node {
	reference := o.get(keyword, since, jsontree.String, "a string")
	if reference == nil {
		return nil
	}
	if target := resolve(o.at, reference.Text); target != nil {
		return o.nodeOf(target)
	}
	switch {
	case o.unused:
	case o.resolve(o.at, reference.Text) != nil:
		o.tolerate(o.at, "%s %s has several possible targets: give the root schema its anchor", keyword, reference.Brief())
	default:
		o.tolerate(o.at, "%s %s leads nowhere: another schema must be registered and named as a reference, "+
			"because no file or URL is opened", keyword, reference.Brief())
	}
	return &node{op: opUnknown, text: reference.Text}
}

func (o object) alternatives(keyword string, op operation) *node {
	if parts := o.subschemas(keyword); len(parts) > 0 {
		return &node{op: op, parts: parts}
	}
	if o.at.json.Get(keyword) != nil {
		o.invalid(keyword, "an array with at least one schema")
	}
	return nil
}

// dependencies turns each dependency into a condition: if an object has the property, the rest must hold.
func (o object) dependencies(keyword string) (conditions []*node) {
	all := o.get(keyword, draft4, jsontree.Object, "an object")
	if all == nil {
		return nil
	}
	requiring := func(names []string) *node {
		k := newKeywords(kindObject)
		k.required = names
		return &node{op: opKeywords, keywords: k}
	}
	for _, name := range lists.Sorted(all.Names) {
		var then *node
		if v := all.Get(name); v.Is(jsontree.Array) {
			then = requiring(o.names(keyword, v))
		} else {
			then = o.below(keyword+"/"+name, v)
		}
		conditions = append(conditions, &node{op: opIf, text: name, parts: []*node{requiring([]string{name}), then, anything}})
	}
	return conditions
}
