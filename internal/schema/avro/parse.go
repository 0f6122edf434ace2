package avro

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	library "github.com/twmb/avro"

	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// maxTypeDepth limits how deep types are nested when each name is replaced by its definition at its first use.
const maxTypeDepth = 2 * source.MaxDepth

// Schema is a parsed Avro schema.
type Schema struct {
	root  *node
	flaws source.Flaws
}

// node is a type. There is one node for each named type, so recursive types form cycles.
type node struct {
	kind       string // A primitive type, record, enum, fixed, array, map or union. It is empty until a name is defined.
	name       string // The full name.
	aliases    []string
	imported   bool
	json       *jsontree.Value // The object that defines the type, if there is one.
	fields     []field
	fieldNames map[string]bool
	symbols    []string
	size       int
	element    *node
	branches   []*node
}

type field struct {
	name    string
	aliases []string
	typ     *node
	json    *jsontree.Value
}

func isPrimitive(name string) bool {
	return slices.Contains([]string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}, name)
}

// split returns the namespace and the simple name.
func split(fullName string) (namespace, name string) {
	dot := strings.LastIndexByte(fullName, '.')
	return fullName[:max(dot, 0)], fullName[dot+1:]
}

func qualify(name, namespace string) string {
	if strings.Contains(name, ".") || namespace == "" {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

// label is the name of a type in messages, and of a union's branch in JSON.
func (n *node) label() string { return cmp.Or(n.name, n.kind) }

// earlyUse is the use of a name before its definition. record and field are empty outside a record.
type earlyUse struct {
	*node
	record, field string
}

func (u earlyUse) unknown() error {
	err := fmt.Errorf("the type %q is unknown: define it, or add a reference to a schema that does", source.Shorten(u.name))
	if u.record == "" {
		return err
	}
	return fmt.Errorf("field %s.%s: %w", u.record, source.Shorten(u.field), err)
}

type parser struct {
	named    map[string]*node
	used     []earlyUse
	imported bool
	flaws    source.Flaws
	// The field whose type is being parsed.
	inRecord, inField string
}

// Parse parses a schema. The types that its imports define can be used by name.
func Parse(file *source.File) (*Schema, error) {
	p := &parser{named: map[string]*node{}, imported: true}
	parsed := map[*source.File]bool{}
	for _, imported := range slices.Backward(file.AllImports()) {
		if parsed[imported.File] {
			continue
		}
		parsed[imported.File] = true
		if _, err := p.file(imported.File); err != nil {
			return nil, fmt.Errorf("reference %q: %w", source.Shorten(imported.Name), err)
		}
	}
	p.imported, p.flaws = false, source.Flaws{}
	root, err := p.file(file)
	if err != nil {
		return nil, err
	}
	for _, n := range p.used {
		if n.kind == "" {
			return nil, n.unknown()
		}
	}
	if tooDeep(root, 0, map[*node]bool{}) {
		return nil, source.TooLarge("the types are nested deeper than the limit of %d levels", maxTypeDepth)
	}
	return &Schema{root: root, flaws: p.flaws}, nil
}

// Cost estimates the most memory that parsing and printing a schema take.
func Cost(file *source.File) (bytes int64) {
	for _, text := range file.Texts() {
		text = jsontree.BlankComments(text)
		bytes += 2*jsontree.Cost(text) + 2*jsontree.Tokens(text)*longestNamespace(text)
	}
	return bytes
}

// longestNamespace returns a bound for the namespace that is copied into each name and alias below it.
func longestNamespace(text string) (longest int64) {
	for name, value := range jsontree.Strings(text) {
		if name == "name" || name == "namespace" {
			longest = max(longest, int64(len(value)))
		}
	}
	return min(longest, maxNameBytes)
}

// Names returns the name by which serializers know the schema's type.
func (s *Schema) Names() []string { return []string{s.root.label()} }

func tooDeep(n *node, depth int, seen map[*node]bool) bool {
	if n == nil || seen[n] {
		return false
	}
	if n.name != "" {
		seen[n] = true
	}
	deeper := func(child *node) bool { return tooDeep(child, depth+1, seen) }
	return depth > maxTypeDepth || deeper(n.element) || slices.ContainsFunc(n.branches, deeper) ||
		slices.ContainsFunc(n.fields, func(f field) bool { return deeper(f.typ) })
}

func (p *parser) file(file *source.File) (*node, error) {
	tree, err := jsontree.Parse(jsontree.BlankComments(file.Text))
	if err != nil {
		return nil, err
	}
	return p.parse(tree, "")
}

const invalidName = "the %s %q is invalid: use letters, digits and _, and no digit first"

func (p *parser) checkName(what, name string) {
	if library.JavaNaming(name) != nil {
		p.flaws.Add(invalidName, what, source.Shorten(name))
	}
}

func (p *parser) parse(v *jsontree.Value, namespace string) (*node, error) {
	switch {
	case v.Is(jsontree.String):
		return p.lookUp(v.Text, namespace), nil
	case v.Is(jsontree.Array):
		return p.union(v, namespace)
	case !v.Is(jsontree.Object):
		return nil, fmt.Errorf("%s is not a type: a type is a name, an object or an array", v.Brief())
	case !v.Get("type").Is(jsontree.String):
		return nil, fmt.Errorf(`"type" must be the name of a type in %s`, v.Brief())
	}
	switch kind := v.Get("type").Text; {
	case kind == "record", kind == "error", kind == "enum", kind == "fixed":
		return p.define(v, namespace)
	case kind == "array", kind == "map":
		element := v.Get(elementKey(kind))
		if element == nil {
			return nil, fmt.Errorf("%q is missing in %s", elementKey(kind), v.Brief())
		}
		parsed, err := p.parse(element, namespace)
		return &node{kind: kind, json: v, element: parsed}, err
	case isPrimitive(kind):
		return &node{kind: kind, json: v}, nil
	default:
		return p.lookUp(kind, namespace), nil
	}
}

func elementKey(kind string) string {
	if kind == "map" {
		return "values"
	}
	return "items"
}

func (p *parser) lookUp(name, namespace string) *node {
	if isPrimitive(name) {
		return &node{kind: name}
	}
	fullName := qualify(name, namespace)
	// A type without a namespace can be named only by its simple name.
	if n := cmp.Or(p.named[fullName], p.named[name]); n != nil {
		return n
	}
	n := &node{name: fullName}
	p.named[fullName] = n
	p.used = append(p.used, earlyUse{n, p.inRecord, p.inField})
	return n
}

func (p *parser) union(v *jsontree.Value, namespace string) (*node, error) {
	n := &node{kind: "union"}
	seen := map[string]bool{}
	for _, item := range v.Items {
		branch, err := p.parse(item, namespace)
		switch {
		case err != nil:
			return nil, err
		case branch.kind == "union":
			return nil, errors.New("a union cannot contain a union")
		case seen[branch.label()]:
			return nil, fmt.Errorf("a union contains %s twice", source.Shorten(branch.label()))
		}
		seen[branch.label()] = true
		n.branches = append(n.branches, branch)
	}
	return n, nil
}

// maxNameBytes limits a full name. A namespace is inherited, so a long one would be copied into every name below it.
const maxNameBytes = 1024

func (p *parser) define(v *jsontree.Value, namespace string) (*node, error) {
	if !v.Get("name").Is(jsontree.String) || v.Get("name").Text == "" {
		return nil, fmt.Errorf(`"name" is missing in %s`, v.Brief())
	}
	if own := v.Get("namespace"); own.Is(jsontree.String) {
		namespace = own.Text
	}
	fullName := qualify(v.Get("name").Text, namespace)
	namespace, simpleName := split(fullName)
	n := p.named[fullName]
	switch {
	case len(fullName) > maxNameBytes:
		return nil, source.TooLarge("the name %s exceeds the limit of %d bytes", source.Shorten(fullName), maxNameBytes)
	case isPrimitive(fullName):
		return nil, fmt.Errorf("%s is a primitive type and cannot be defined", fullName)
	case n == nil, n.kind != "" && n.imported:
		// Schemas that are referred to often contain copies of one type. The nearest definition counts from here on.
		n = &node{name: fullName}
		p.named[fullName] = n
	case n.kind != "":
		return nil, fmt.Errorf("%s is defined twice: use its name the second time", fullName)
	}
	p.checkName("name", simpleName)
	for part := range strings.SplitSeq(namespace, ".") {
		if namespace != "" && library.JavaNaming(part) != nil {
			p.flaws.AddMinor(invalidName, "part of a namespace", source.Shorten(part))
		}
	}
	n.kind, n.json, n.imported = v.Get("type").Text, v, p.imported
	aliases, err := stringsOf(v, "aliases")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", fullName, err)
	}
	for _, alias := range aliases {
		n.aliases = append(n.aliases, qualify(alias, namespace))
	}
	switch n.kind {
	case "enum":
		return n, p.enum(n)
	case "fixed":
		return n, fixed(n)
	}
	n.kind = "record"
	return n, p.record(n, namespace)
}

// stringsOf returns the distinct strings of an optional array.
func stringsOf(v *jsontree.Value, key string) ([]string, error) {
	list := v.Get(key)
	if list == nil {
		return nil, nil
	}
	if !list.Is(jsontree.Array) || slices.ContainsFunc(list.Items, func(v *jsontree.Value) bool { return !v.Is(jsontree.String) }) {
		return nil, fmt.Errorf("%q must be an array of strings", key)
	}
	var texts []string
	seen := map[string]bool{}
	for _, item := range list.Items {
		if !seen[item.Text] {
			texts = append(texts, item.Text)
		}
		seen[item.Text] = true
	}
	return texts, nil
}

func (p *parser) enum(n *node) (err error) {
	symbols := n.json.Get("symbols")
	n.symbols, err = stringsOf(n.json, "symbols")
	switch {
	case err != nil || symbols == nil:
		return fmt.Errorf(`enum %s needs "symbols", an array of strings`, n.name)
	case len(n.symbols) < len(symbols.Items):
		return fmt.Errorf("enum %s has a symbol twice", n.name)
	}
	for _, symbol := range n.symbols {
		p.checkName("symbol", symbol)
	}
	if fallback := n.json.Get("default"); fallback.Is(jsontree.String) && !slices.Contains(n.symbols, fallback.Text) {
		p.flaws.Add("the default %s of enum %s is not one of its symbols", fallback.Brief(), n.name)
	}
	return nil
}

func fixed(n *node) error {
	if size := n.json.Get("size"); size.Is(jsontree.Number) {
		if parsed, err := strconv.ParseUint(size.Text, 10, 31); err == nil {
			n.size = int(parsed)
			return nil
		}
	}
	return fmt.Errorf(`fixed %s needs "size", a number of bytes`, n.name)
}

// fieldError names the innermost field in which a type is wrong.
type fieldError struct{ error }

func (e fieldError) Unwrap() error { return e.error }

func (p *parser) record(n *node, namespace string) error {
	if !n.json.Get("fields").Is(jsontree.Array) {
		return fmt.Errorf(`record %s needs "fields", an array`, n.name)
	}
	n.fieldNames = map[string]bool{}
	for _, v := range n.json.Get("fields").Items {
		if !v.Get("name").Is(jsontree.String) || v.Get("type") == nil {
			return fmt.Errorf(`record %s: the field %s needs "name" and "type"`, n.name, v.Brief())
		}
		f := field{name: v.Get("name").Text, json: v}
		if n.fieldNames[f.name] {
			return fmt.Errorf("record %s has two fields named %q", n.name, source.Shorten(f.name))
		}
		n.fieldNames[f.name] = true
		p.checkName("field name", f.name)
		if order := orderOf(f); order != "ascending" && order != "descending" && order != "ignore" {
			p.flaws.Add("field %s.%s: the order must be ascending, descending or ignore", n.name, source.Shorten(f.name))
		}
		var err error
		if f.aliases, err = stringsOf(v, "aliases"); err == nil {
			outerRecord, outerField := p.inRecord, p.inField
			p.inRecord, p.inField = n.name, f.name
			f.typ, err = p.parse(v.Get("type"), namespace)
			p.inRecord, p.inField = outerRecord, outerField
		}
		if _, named := errors.AsType[fieldError](err); named {
			return err
		}
		if err != nil {
			return fieldError{fmt.Errorf("field %s.%s: %w", n.name, source.Shorten(f.name), err)}
		}
		n.fields = append(n.fields, f)
	}
	return nil
}

func orderOf(f field) string {
	if order := f.json.Get("order"); order != nil {
		return strings.ToLower(order.Text)
	}
	return "ascending"
}
