package avro

import (
	"encoding/binary"
	"strings"

	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// Encode returns the binary encoding of a document in Avro's JSON encoding, in which a decimal is a number. A union's value may also
// stand without the name of its branch, a date or a time may be written as Logical shows it, and a field that has a default may be missing.
// A value that its type cannot hold is refused.
func (s *Schema) Encode(document []byte) ([]byte, error) {
	v, err := jsontree.ParseDocument(string(document))
	if err != nil {
		return nil, err
	}
	e := encoder{out: []byte{}, steps: maxDefaultSteps + 20*len(document), limit: MaxDefaultBytes + 8*len(document)}
	reasons := e.value(s.root, v)
	if e.steps < 0 {
		return nil, source.TooLarge("the defaults expand beyond the limit, or too many branches of unions have to be tried: " +
			"give all fields, and name the branches")
	}
	return e.out, source.FieldError(reasons)
}

// MaxDefaultBytes limits what the defaults add to a record.
const MaxDefaultBytes = 4 << 20

// encoder's methods append a value, or return the reason why they cannot.
type encoder struct {
	out []byte
	// steps is negative once any limit is exceeded.
	steps, depth, limit int
	// inDefault is set for a value from the schema. There a union names no branch, and a decimal is a string of bytes.
	inDefault bool
}

func mismatch(n *node, v *jsontree.Value) []source.Reason {
	given := "an object"
	switch v.Kind {
	case jsontree.Object:
	case jsontree.Array:
		given = "an array"
	default:
		given = v.Brief()
	}
	name := n.label()
	if n.kind == "union" {
		var labels []string
		for _, branch := range n.branches[:min(len(n.branches), source.MaxReasons)] {
			labels = append(labels, branch.label())
		}
		name = source.Shorten("[" + strings.Join(labels, ", ") + "]")
	}
	return source.Because("the type %s does not allow %s", name, given)
}

// takes reports whether a type has any values of this kind of JSON.
func (n *node) takes(v *jsontree.Value) bool {
	switch n.kind {
	case "null":
		return v.Is(jsontree.Null)
	case "boolean":
		return v.Is(jsontree.Bool)
	case "int", "long":
		_, isTime := n.timeOf(v)
		return v.Is(jsontree.Number) || isTime
	case "float", "double":
		_, named := namedFloat(v)
		return v.Is(jsontree.Number) || named
	case "record", "map":
		return v.Is(jsontree.Object)
	case "array":
		return v.Is(jsontree.Array)
	case "bytes", "fixed":
		return v.Is(jsontree.String) || v.Is(jsontree.Number) && n.isDecimal()
	}
	return n.kind == "union" || v.Is(jsontree.String)
}

func (e *encoder) value(n *node, v *jsontree.Value) []source.Reason {
	e.depth++
	defer func() { e.depth-- }()
	e.steps -= 1 + (len(v.Text)+len(n.branches)+len(n.symbols))/64
	if e.steps < 0 || e.depth > maxTypeDepth || len(e.out)+n.size > e.limit {
		e.steps = -1
		return []source.Reason{{}}
	}
	switch {
	case !n.takes(v):
		return mismatch(n, v)
	case n.kind == "union":
		return e.union(n, v)
	case n.kind == "record":
		return e.record(n, v)
	case n.element != nil:
		return e.items(n, v)
	}
	return e.scalar(n, v)
}

func (e *encoder) long(number int) { e.out = binary.AppendVarint(e.out, int64(number)) }

func (e *encoder) record(n *node, v *jsontree.Value) []source.Reason {
	if name, found := e.unknownMember(n, v); found {
		return source.Add(nil, "."+name, source.Because("the record %s has no such field", n.name))
	}
	for _, f := range n.fields {
		var reasons []source.Reason
		if given := v.Get(f.name); given != nil {
			reasons = e.value(f.typ, given)
		} else {
			reasons = e.missing(f)
		}
		if reasons != nil {
			return source.Add(nil, "."+f.name, reasons)
		}
	}
	return nil
}

func (e *encoder) unknownMember(n *node, v *jsontree.Value) (name string, found bool) {
	e.steps -= len(v.Names) / 8
	for _, name := range v.Names {
		if !n.fieldNames[name] && !e.inDefault {
			return name, true
		}
	}
	return "", false
}

func (e *encoder) missing(f field) []source.Reason {
	fallback := defaultOf(f)
	if fallback == nil {
		return source.Because("it is missing, and has no default")
	}
	defer func(before bool) { e.inDefault = before }(e.inDefault)
	e.inDefault = true
	if e.value(f.typ, fallback) != nil {
		return source.Because("it is missing, and its default does not fit its type")
	}
	return nil
}

// items writes an array or a map as one block.
func (e *encoder) items(n *node, v *jsontree.Value) []source.Reason {
	if len(v.Items) > 0 {
		e.long(len(v.Items))
	}
	for i, item := range v.Items {
		if n.kind == "map" {
			e.out = appendSized(e.out, v.Names[i])
		}
		if reasons := e.value(n.element, item); reasons != nil {
			return source.Add(nil, v.Step(i), reasons)
		}
	}
	e.long(0)
	return nil
}

// union takes the branch that the value names, or else the first that can hold it. If there is none, it reports the named branch, or
// a record that has the value's fields.
func (e *encoder) union(n *node, v *jsontree.Value) (nearest []source.Reason) {
	start := len(e.out)
	try := func(i int, v *jsontree.Value) []source.Reason {
		e.out = e.out[:start]
		e.long(i)
		return e.value(n.branches[i], v)
	}
	named := -1
	if len(v.Names) == 1 && !e.inDefault {
		named = n.branchNamed(v.Names[0])
	}
	if named >= 0 {
		if nearest = try(named, v.Items[0]); nearest == nil {
			return nil
		}
	}
	// Text stays text, even if it reads "NaN".
	isText := v.Is(jsontree.String) && !e.inDefault && n.branchNamed("string") >= 0
	for i, branch := range n.branches {
		// A map would take the name of a branch for a key, and so hide the mistake in its value.
		if !branch.takes(v) || isText && branch.kind != "string" && branch.kind != "enum" || named >= 0 && branch.kind == "map" {
			continue
		}
		reasons := try(i, v)
		if reasons == nil || e.steps < 0 {
			return reasons
		}
		if _, foreign := e.unknownMember(branch, v); nearest == nil || named < 0 && branch.kind == "record" && !foreign {
			nearest = reasons
		}
	}
	if nearest == nil {
		return mismatch(n, v)
	}
	return nearest
}

// branchNamed returns the position of a branch, or -1. It also knows simple names, and those like long.timestamp-millis.
func (n *node) branchNamed(name string) int {
	found, matches := -1, 0
	for i, branch := range n.branches {
		if branch.label() == name {
			return i
		}
		logical, hasKind := strings.CutPrefix(name, branch.kind+".")
		if _, simple := split(branch.label()); simple == name || hasKind && logical == branch.logicalType() {
			found, matches = i, matches+1
		}
	}
	if matches > 1 {
		return -1
	}
	return found
}
