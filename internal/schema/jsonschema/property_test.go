package jsonschema

import (
	"encoding/json"
	"flag"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	judge "github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/source"
	"github.com/kbroker/kbroker/test/long"
)

var pairs = flag.Uint64("pairs", 400, "the number of generated pairs of schemas")

type members = map[string]any

// generator draws from few names and values, so that schemas and documents often meet.
type generator struct {
	*rand.Rand
	draft draft
}

var metaschemas = map[draft]string{
	draft4: "http://json-schema.org/draft-04/schema#", draft6: "http://json-schema.org/draft-06/schema#",
	draft7: "http://json-schema.org/draft-07/schema#", draft2019: "https://json-schema.org/draft/2019-09/schema",
	draft2020: "https://json-schema.org/draft/2020-12/schema",
}

func pick[T any](g generator, options ...T) T { return options[g.IntN(len(options))] }

func (g generator) name() string    { return pick(g, "a", "b", "ab", "c") }
func (g generator) number() float64 { return pick(g, -1, 0, 0.5, 1, 1.5, 2, 3, 4) }

func (g generator) document(depth int) any {
	switch kind := g.IntN(10); {
	case depth > 0 && kind < 4:
		object := members{}
		for range g.IntN(4) {
			object[g.name()] = g.document(depth - 1)
		}
		return object
	case depth > 0 && kind < 6:
		array := []any{}
		for range g.IntN(4) {
			array = append(array, g.document(depth-1))
		}
		return array
	}
	return pick[any](g, nil, g.IntN(2) == 0, g.number(), g.number(), g.name(), pick(g, "", "ba", "abc"))
}

// schema returns a subschema. It refers to the root only if it is inside a property or an item.
func (g generator) schema(depth int, inside bool) any {
	switch choice := g.IntN(14); {
	case choice == 0 && inside:
		return members{"$ref": "#"}
	case choice == 1 && g.draft > draft4:
		return g.IntN(2) == 0
	}
	s := members{}
	for range 1 + g.IntN(1+depth) {
		g.keyword(s, depth, inside)
	}
	return s
}

func (g generator) keyword(s members, depth int, inside bool) {
	if depth == 0 || g.IntN(3) == 0 {
		g.assertion(s)
		return
	}
	here := func() any { return g.schema(depth-1, inside) }
	below := func() any { return g.schema(depth-1, true) }
	switch g.IntN(12) {
	case 0, 1:
		s["properties"] = members{g.name(): below(), g.name(): below()}
	case 2:
		s["patternProperties"] = members{pick(g, "^a", "^b", "b"): below(), pick(g, "^a", "^ab"): below()}
	case 3:
		s[pick(g, "additionalProperties", "additionalProperties", "unevaluatedProperties")] = pick(g, false, below())
	case 4:
		s[pick(g, "items", "contains", "propertyNames", "unevaluatedItems")] = below()
	case 5:
		tuple, rest := "items", "additionalItems"
		if g.draft == draft2020 {
			tuple, rest = "prefixItems", "items"
		}
		s[tuple], s[pick(g, rest, "unevaluatedItems")] = []any{below(), below()}[:1+g.IntN(2)], pick(g, false, below())
	case 6, 7, 8:
		s[pick(g, "allOf", "anyOf", "oneOf")] = []any{here(), here(), here()}[:2+g.IntN(2)]
	case 9:
		s["not"] = here()
	case 10:
		s["if"], s[pick(g, "then", "else")], s["then"] = here(), here(), here()
	case 11:
		names, schemas := "dependencies", "dependencies"
		if g.draft >= draft2019 {
			names, schemas = "dependentRequired", "dependentSchemas"
		}
		s[pick(g, schemas, "x-ignored")] = members{g.name(): here()}
		s[pick(g, names, "x-ignored")] = members{g.name(): []any{g.name()}}
	}
}

func (g generator) assertion(s members) {
	switch g.IntN(11) {
	case 0, 1, 2:
		s["type"] = pick[any](g, "object", "array", "string", "number", "integer", "boolean", []any{"null", "string"}, []any{"object", "integer"})
	case 3:
		s[pick(g, "minimum", "maximum")] = g.number()
	case 4:
		if keyword := pick(g, "Minimum", "Maximum"); g.draft == draft4 {
			s[strings.ToLower(keyword)], s["exclusive"+keyword] = g.number(), true
		} else {
			s["exclusive"+keyword] = g.number()
		}
	case 5:
		s[pick(g, "min", "max")+pick(g, "Length", "Items", "Properties", "Contains")] = g.IntN(3)
	case 6:
		s["enum"] = []any{g.document(1), 7, "z"}[:1+g.IntN(3)]
	case 7:
		s["const"] = g.document(0)
	case 8, 9:
		s["required"] = []any{g.name()}
	case 10:
		maps.Copy(s, pick(g, members{"uniqueItems": true}, members{"multipleOf": pick(g, 0.5, 1, 2)}, members{"pattern": pick(g, "^a", "b")}))
	}
}

// change adds or removes a keyword, a property or a branch somewhere in a schema.
func (g generator) change(s members, inside bool) {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(key string) bool { return key == "$schema" })
	if s["$ref"] != nil {
		return
	}
	if len(keys) == 0 || g.IntN(5) == 0 {
		g.keyword(s, 1, inside)
		return
	}
	key := pick(g, keys...)
	var child any
	switch key {
	case "properties", "patternProperties", "dependentSchemas":
		named := s[key].(members)
		if child = named[g.name()]; child == nil && key == "properties" {
			named[g.name()] = g.schema(0, true)
			return
		}
	case "allOf", "anyOf", "oneOf":
		if child = pick(g, s[key].([]any)...); g.IntN(3) == 0 {
			s[key] = append(s[key].([]any), g.schema(1, inside))
			return
		}
	case "not", "if", "then", "else", "items", "contains", "additionalProperties":
		child = s[key]
	}
	if object, ok := child.(members); ok {
		g.change(object, inside)
		return
	}
	delete(s, key)
	delete(s, map[string]string{"minimum": "exclusiveMinimum", "maximum": "exclusiveMaximum"}[key])
}

func mustJSON(t *testing.T, v any) string {
	text, err := json.Marshal(v)
	require.NoError(t, err)
	return string(text)
}

// judged is a schema with the verdicts of another implementation on the documents.
type judged struct {
	*Schema
	text  string
	valid []bool
}

func judgeSchema(t *testing.T, schema members, documents []any, trees []*jsontree.Value) judged {
	j := judged{text: mustJSON(t, schema)}
	var err error
	j.Schema, err = Parse(&source.File{Text: j.text})
	require.NoError(t, err)
	require.NoError(t, j.firstFlaw(), j.text)
	loaded, err := judge.UnmarshalJSON(strings.NewReader(j.text))
	require.NoError(t, err)
	compiler := judge.NewCompiler()
	require.NoError(t, compiler.AddResource("urn:generated", loaded))
	compiled, err := compiler.Compile("urn:generated")
	require.NoError(t, err, j.text)
	for i, document := range documents {
		valid := compiled.Validate(document) == nil
		if m := (meter{left: maxSteps}); valid != (m.validate(j.root, trees[i], nil) == nil) {
			t.Fatalf("the other validator says %v for %v and %s", valid, trees[i], j.text)
		}
		j.valid = append(j.valid, valid)
	}
	return j
}

func TestCompatibleReadersAcceptAllDocumentsOfTheWriter(t *testing.T) {
	long.Search(t)
	var documents []any
	var trees []*jsontree.Value
	var proven, refuted, undecided, read int
	for seed := range *pairs {
		g := generator{Rand: rand.New(rand.NewPCG(seed, 1))}
		if seed%100 == 0 {
			documents, trees = nil, nil
			for range 200 {
				documents = append(documents, g.document(3))
				tree, err := jsontree.Parse(mustJSON(t, documents[len(documents)-1]))
				require.NoError(t, err)
				trees = append(trees, tree)
			}
		}
		g.draft = pick(g, draft4, draft6, draft7, draft7, draft2019, draft2020, draft2020)
		schema := members{"$schema": metaschemas[g.draft]}
		for range 1 + g.IntN(4) {
			g.keyword(schema, 2, false)
		}
		before := judgeSchema(t, schema, documents, trees)
		for i := 0; i < 1+int(seed%2) || mustJSON(t, schema) == before.text; i++ {
			g.change(schema, false)
		}
		after := judgeSchema(t, schema, documents, trees)
		for _, pair := range [][2]judged{{before, after}, {after, before}} {
			reader, writer := pair[0], pair[1]
			reasons, written, refused := check(reader.Schema, writer.Schema), 0, -1
			for i, valid := range writer.valid {
				if valid {
					written++
				}
				if valid && !reader.valid[i] {
					refused = i
				}
			}
			switch {
			case reasons == nil && refused >= 0:
				t.Fatalf("seed %d: the reader refuses %v\nreader %s\nwriter %s", seed, trees[refused], reader.text, writer.text)
			case reasons == nil:
				proven, read = proven+1, read+written
			case refused >= 0:
				refuted++
			default:
				undecided++
			}
		}
	}
	t.Logf("%d compatible with %d documents; %d refused with a counterexample, %d without one", proven, read, refuted, undecided)
	require.Greater(t, proven, int(*pairs)*2/3, "a third of the checks find changed schemas compatible")
	require.Greater(t, read, 50*proven)
	require.Greater(t, refuted, 2*undecided, "the documents confirm most refusals")
}
