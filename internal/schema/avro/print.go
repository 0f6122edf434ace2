package avro

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/schema/jsontree"
)

// Canonical returns the text that Java's Schema.toString gives. Imported types appear by name.
func (s *Schema) Canonical() string { return (&printer{}).text(s.root) }

// Normalized returns the canonical text with properties and aliases sorted.
func (s *Schema) Normalized() string { return (&printer{sorted: true}).text(s.root) }

// Resolved returns the canonical text with the definitions of the imported types in it.
func (s *Schema) Resolved() string { return (&printer{standalone: true}).text(s.root) }

type printer struct {
	sorted bool
	// standalone defines the imported types too.
	standalone bool
	defined    map[string]bool
}

func (p *printer) text(root *node) string {
	p.defined = map[string]bool{}
	return p.print(root, "").String()
}

func (p *printer) print(n *node, namespace string) *jsontree.Value {
	if n.kind == "union" {
		union := &jsontree.Value{Kind: jsontree.Array}
		for _, branch := range n.branches {
			union.Items = append(union.Items, p.print(branch, namespace))
		}
		return union
	}
	if n.name != "" {
		if p.defined[n.name] || n.imported && !p.standalone {
			return jsontree.NewString(relative(n.name, namespace))
		}
		p.defined[n.name] = true
		return p.definition(n, namespace)
	}
	out := &jsontree.Value{Kind: jsontree.Object}
	out.Set("type", jsontree.NewString(n.kind))
	if n.element != nil {
		out.Set(elementKey(n.kind), p.print(n.element, namespace))
	}
	p.typeProperties(out, n)
	if len(out.Names) == 1 {
		return out.Items[0]
	}
	return out
}

// relative returns the shortest form of a full name within a namespace.
func relative(fullName, namespace string) string {
	own, name := split(fullName)
	keyword := isPrimitive(name) || slices.Contains([]string{"record", "enum", "array", "map", "union", "fixed"}, name)
	if own == namespace && !keyword {
		return name
	}
	return fullName
}

func (p *printer) definition(n *node, enclosing string) *jsontree.Value {
	namespace, name := split(n.name)
	out := &jsontree.Value{Kind: jsontree.Object}
	out.Set("type", n.json.Get("type"))
	out.Set("name", jsontree.NewString(name))
	if namespace != enclosing {
		out.Set("namespace", jsontree.NewString(namespace))
	}
	p.doc(out, n.json)
	switch n.kind {
	case "enum":
		out.Set("symbols", n.json.Get("symbols"))
		if n.hasDefaultSymbol() {
			out.Set("default", n.json.Get("default"))
		}
	case "fixed":
		out.Set("size", n.json.Get("size"))
	default:
		fields := &jsontree.Value{Kind: jsontree.Array}
		for _, f := range n.fields {
			fields.Items = append(fields.Items, p.field(f, namespace))
		}
		out.Set("fields", fields)
	}
	p.typeProperties(out, n)
	var aliases []string
	for _, alias := range n.aliases {
		if own, _ := split(alias); own == "" && namespace != "" {
			alias = "." + alias
		}
		aliases = append(aliases, relative(alias, namespace))
	}
	p.aliases(out, aliases)
	return out
}

func (n *node) hasDefaultSymbol() bool { return n.json.Get("default").Is(jsontree.String) }

func (p *printer) field(f field, namespace string) *jsontree.Value {
	out := &jsontree.Value{Kind: jsontree.Object}
	out.Set("name", jsontree.NewString(f.name))
	out.Set("type", p.print(f.typ, namespace))
	p.doc(out, f.json)
	out.Set("default", defaultOf(f).Rewrite(p.sorted, javaNumber))
	if order := orderOf(f); order != "ascending" {
		out.Set("order", jsontree.NewString(order))
	}
	p.aliases(out, f.aliases)
	p.properties(out, f.json, "name", "type", "doc", "default", "order", "aliases")
	return out
}

func (p *printer) doc(out, definition *jsontree.Value) {
	if doc := definition.Get("doc"); doc.Is(jsontree.String) {
		out.Set("doc", doc)
	}
}

func (p *printer) aliases(out *jsontree.Value, aliases []string) {
	if len(aliases) == 0 {
		return
	}
	if p.sorted {
		aliases = lists.Sorted(aliases)
	}
	list := &jsontree.Value{Kind: jsontree.Array}
	for _, alias := range aliases {
		list.Items = append(list.Items, jsontree.NewString(alias))
	}
	out.Set("aliases", list)
}

func (p *printer) typeProperties(out *jsontree.Value, n *node) {
	reserved := []string{"doc", "fields", "items", "name", "namespace", "size", "symbols", "values", "type", "aliases"}
	switch {
	case n.json == nil:
	case n.kind == "enum":
		p.properties(out, n.json, append(reserved, "default")...)
	default:
		p.properties(out, n.json, reserved...)
	}
}

// properties copies the members that Avro does not define.
func (p *printer) properties(out, definition *jsontree.Value, reserved ...string) {
	names := definition.Names
	if p.sorted {
		names = lists.Sorted(names)
	}
	for _, name := range names {
		if !slices.Contains(reserved, name) {
			out.Set(name, definition.Get(name).Rewrite(p.sorted, javaNumber))
		}
	}
}

// javaNumber returns a JSON number as Java prints it after reading it.
func javaNumber(literal string) string {
	number, err := strconv.ParseFloat(literal, 64)
	if err != nil || !strings.ContainsAny(literal, ".eE") {
		return literal
	}
	return javaDouble(number)
}

func javaDouble(number float64) string {
	digits, exponent := strconv.FormatFloat(number, 'f', -1, 64), ""
	if size := math.Abs(number); size != 0 && (size < 1e-3 || size >= 1e7) {
		digits, exponent, _ = strings.Cut(strconv.FormatFloat(number, 'E', -1, 64), "E")
		power, _ := strconv.Atoi(exponent)
		exponent = "E" + strconv.Itoa(power)
	}
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	return digits + exponent
}
