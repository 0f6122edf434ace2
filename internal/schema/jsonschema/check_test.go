package jsonschema

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/schema/source"
	"github.com/kbroker/kbroker/test/long"
)

// parse takes single quotes for double ones.
func parse(t *testing.T, text string, imports ...source.Import) *Schema {
	t.Helper()
	s, err := Parse(&source.File{Text: strings.ReplaceAll(text, "'", `"`), Imports: imports})
	require.NoError(t, err, text)
	return s
}

func imported(name, text string, imports ...source.Import) source.Import {
	return source.Import{Name: name, File: &source.File{Text: strings.ReplaceAll(text, "'", `"`), Imports: imports}}
}

const (
	in2020 = `'$schema':'https://json-schema.org/draft/2020-12/schema',`
	in2019 = `'$schema':'https://json-schema.org/draft/2019-09/schema',`
	in4    = `'$schema':'http://json-schema.org/draft-04/schema#',`
	closed = `'type':'object','additionalProperties':false,`
	fieldA = `'a':{'type':'string'}`
	fieldB = `'b':{'type':'integer'}`
)

func event(kind, extra string) string {
	return `{` + closed + `'required':['kind'],'properties':{'kind':{'const':'` + kind + `'}` + extra + `}}`
}

func tree(value string) string {
	return `{'$ref':'#/definitions/n','definitions':{'n':{'type':'object','properties':{'value':{'type':'` + value +
		`'},'children':{'type':'array','items':{'$ref':'#/definitions/n'}}}}}}`
}

func TestEverydayChanges(t *testing.T) {
	// backward is a part of the reason why the new schema cannot read the old one's data, and forward the reverse.
	for _, c := range []struct{ name, old, new, backward, forward string }{
		{"annotations", `{'type':'string','title':'a'}`, `{'description':'b','type':'string','format':'date'}`, "", ""},
		{"integer to number", `{'type':'integer'}`, `{'type':'number'}`, "", "type number with a fraction"},
		{"nullable", `{'type':'string'}`, `{'type':['null','string']}`, "", "writer's type null"},
		{"nullable by oneOf", `{'type':'string'}`, `{'oneOf':[{'type':'null'},{'type':'string'}]}`, "", "value null"},
		{"types as anyOf", `{'type':['string','integer']}`, `{'anyOf':[{'type':'integer'},{'type':'string'}]}`, "", ""},
		{"wider range", `{'type':'number','minimum':1,'maximum':5}`, `{'type':'number','exclusiveMinimum':0}`, "", "minimum is 1"},
		{"range of integers", `{'type':'integer','exclusiveMinimum':0}`, `{'type':'integer','minimum':0.5}`, "", ""},
		{"draft 4", `{` + in4 + `'minimum':1,'exclusiveMinimum':true}`, `{'exclusiveMinimum':1}`, "", ""},
		{"multiple", `{'multipleOf':0.3}`, `{'multipleOf':0.1}`, "", "multiple of 0.3"},
		{"longer strings", `{'maxLength':5}`, `{'maxLength':9}`, "", "maxLength is 5 in the reader, and 9"},
		{"pattern removed", `{'pattern':'^a'}`, `{}`, "", `pattern "^a"`},
		{"enum extended", `{'enum':['a','b']}`, `{'enum':['b','c','a']}`, "", `value "c"`},
		{"enum to string", `{'enum':['ab']}`, `{'type':'string','pattern':'^(?!x)a'}`, "", "values of its enum"},
		{"const", `{'const':1.0}`, `{'enum':[1]}`, "", ""},
		{"added to open", `{'properties':{` + fieldA + `}}`, `{'properties':{` + fieldA + `,` + fieldB + `}}`,
			"$.b: the reader has this property, and the writer allows any value", ""},
		{"anything added to open", `{'properties':{}}`, `{'properties':{'b':{}}}`, "", ""},
		{"added to closed", `{` + closed + `'properties':{` + fieldA + `}}`, `{` + closed + `'properties':{` + fieldA + `,` + fieldB + `}}`,
			"", "$.b: the writer has this property, and the reader lacks it"},
		{"added to partly open", `{'additionalProperties':{'type':'integer'}}`,
			`{'properties':{` + fieldB + `},'additionalProperties':{'type':'integer'}}`, "", ""},
		{"opened", `{` + closed + `'properties':{` + fieldA + `}}`, `{'type':'object','properties':{` + fieldA + `}}`,
			"", "$.*: the writer allows additional properties"},
		{"required", `{'properties':{` + fieldA + `}}`, `{'properties':{` + fieldA + `},'required':['a']}`, "$.a: the reader requires", ""},
		{"required with a default", `{` + closed + `'properties':{}}`, `{` + closed + `'properties':{'a':{'default':1}},'required':['a']}`,
			"$.a: the reader requires", "$.a: the writer has"},
		{"pattern property added", `{` + closed + `'patternProperties':{'^s_':{'type':'string'}}}`,
			`{` + closed + `'patternProperties':{'^s_':{'type':'string'},'^n_':{'type':'number'}}}`, "", "additional properties"},
		{"property under a pattern", `{'patternProperties':{'^a':{'type':'string'}}}`,
			`{'patternProperties':{'^a':{'type':'string'}},'properties':{` + fieldA + `}}`, "", ""},
		{"dependency", `{'dependencies':{'a':['b','c']}}`, `{` + in2019 + `'dependentRequired':{'a':['b']}}`, "", `(if "a" is present)`},
		{"items", `{'items':{'type':'integer'},'minItems':1,'uniqueItems':true}`, `{'items':{'type':'number'}}`, "", "$[]: "},
		{"closed tuple", `{'items':[{'type':'string'}],'additionalItems':false}`,
			`{` + in2020 + `'prefixItems':[{'type':'string'},{'type':'integer'}],'items':false}`, "", "$[1]: "},
		{"open tuple", `{'items':[{'type':'string'}]}`, `{'items':[{'type':'string'},{'type':'integer'}]}`, "$[1]: ", ""},
		{"contains", `{'contains':{'type':'integer'}}`, `{'contains':{'type':'number'}}`, "", "contains"},
		{"allOf flattened", `{'allOf':[{'properties':{` + fieldA + `}},{'properties':{` + fieldB + `}}]}`,
			`{'properties':{` + fieldA + `,` + fieldB + `}}`, "", ""},
		{"event added", `{'oneOf':[` + event("x", "") + `,` + event("y", "") + `]}`,
			`{'oneOf':[` + event("x", "") + `,` + event("z", "") + `,` + event("y", "") + `]}`, "", `$.kind: the reader does not allow the writer's value "z"`},
		{"event extended", `{'oneOf':[` + event("x", "") + `,` + event("y", "") + `]}`,
			`{'oneOf':[` + event("x", "") + `,` + event("y", ","+fieldB) + `]}`, "", "$.b: "},
		{"overlapping branch", `{'oneOf':[{'required':['a']}]}`, `{'oneOf':[{'required':['a']},{'required':['b']}]}`, "both branches 1 and 2", "$.a"},
		{"not", `{'not':{'type':'number'}}`, `{'not':{'type':'integer'}}`, "", `with "not"`},
		{"conditional", `{'if':{'required':['a']},'then':{'required':['b','c']}}`, `{'if':{'required':['a']},'then':{'required':['b']}}`,
			"", `$.c: the reader requires this property, and the writer does not (under "then")`},
		{"recursion", tree("integer"), tree("number"), "", "$.value: "},
		{"unevaluated", `{` + in2020 + `'allOf':[{'properties':{` + fieldA + `}}],'unevaluatedProperties':false}`,
			`{` + in2020 + `'allOf':[{'properties':{` + fieldA + `}}],'properties':{` + fieldB + `},'unevaluatedProperties':false}`, "", "$.b: "},
	} {
		t.Run(c.name, func(t *testing.T) {
			before, after := parse(t, c.old), parse(t, c.new)
			require.NoError(t, before.firstFlaw())
			require.NoError(t, after.firstFlaw())
			for want, reasons := range map[*string][]string{&c.backward: check(after, before), &c.forward: check(before, after)} {
				if *want == "" {
					assert.Empty(t, reasons)
				} else {
					assert.Contains(t, strings.Join(reasons, "\n"), *want)
				}
			}
		})
	}
}

func TestReferencesLeadIntoImports(t *testing.T) {
	for _, c := range []struct{ root, name string }{
		{`{'$ref':'money.json#/definitions/amount'}`, "money.json"},
		{`{'$id':'https://shop.example/a/order','items':{'$ref':'https://shop.example/b/money#amount'}}`, "../b/money"},
		{`{'$ref':'urn:money#amount'}`, "any name"},
	} {
		with := func(kind string) *Schema {
			return parse(t, c.root, imported(c.name, `{'$id':'urn:money','definitions':{'amount':{'$id':'#amount','allOf':[{'$ref':'kind'}]}}}`,
				imported("kind", `{'type':'`+kind+`'}`)))
		}
		require.NoError(t, with("number").firstFlaw())
		require.Empty(t, check(with("number"), with("integer")))
		require.NotEmpty(t, check(with("integer"), with("number")))
	}
}

func TestMistakesAreToleratedUntilValidate(t *testing.T) {
	for text, want := range map[string]string{
		`{'properties':{'a':{'type':'text'}}}`:          `#/properties/a: "type" must be`,
		`{'properties':{'a':{'required':true}}}`:        "an array of property names",
		`{'definitions':{'unused':{'minLength':-1}}}`:   "#/definitions/unused",
		`{'pattern':'(a'}`:                              "missing closing )",
		`{'items':{'$ref':'#/definitions/misspelled'}}`: "leads nowhere",
		`{'$ref':'address.json'}`:                       "no file or URL is opened",
		`{'anyOf':[{'$ref':'#'}]}`:                      "leads back",
	} {
		s := parse(t, text)
		require.ErrorContains(t, s.firstFlaw(), want)
		require.Empty(t, check(s, parse(t, text)), text)
	}
	require.NoError(t, parse(t, `{'$schema':'urn:own-dialect','pattern':'^\\p{Alpha}++$','x-own':1}`).firstFlaw())
}

func repeat(count int, item func(i int) string) string {
	items := make([]string, count)
	for i := range items {
		items[i] = item(i)
	}
	return strings.Join(items, ",")
}

// Each of these has exponentially many cases or paths, and all of them are decided.
func TestLargeSchemasStayWithinTheBudget(t *testing.T) {
	for name, with := range map[string]func(kind string) string{
		"doubling references": func(kind string) string {
			return `{'$ref':'#/definitions/0','definitions':{` + repeat(100, func(i int) string {
				return fmt.Sprintf(`'%d':{'properties':{'a':{'$ref':'#/definitions/%d'},'b':{'$ref':'#/definitions/%[2]d'}}}`, i, i+1)
			}) + `,'100':{'type':'` + kind + `'}}}`
		},
		"conditions": func(kind string) string {
			return `{'properties':{'z':{'type':'` + kind + `'}},'allOf':[` + repeat(30, func(i int) string {
				return fmt.Sprintf(`{'if':{'required':['a%d']},'then':{'properties':{'b%[1]d':{'type':'%s'}}}}`, i, kind)
			}) + `]}`
		},
		"events": func(kind string) string {
			return `{'oneOf':[` + repeat(300, func(i int) string { return event(fmt.Sprint(i), `,'n':{'type':'`+kind+`'}`) }) + `]}`
		},
		"properties": func(kind string) string {
			return `{'properties':{` + repeat(2000, func(i int) string { return fmt.Sprintf(`'%d':{'type':'%s','maximum':%[1]d}`, i, kind) }) + `}}`
		},
	} {
		t.Run(name, func(t *testing.T) {
			narrow, wide := parse(t, with("integer")), parse(t, with("number"))
			require.Empty(t, check(wide, narrow))
			reasons := check(narrow, wide)
			require.Contains(t, reasons[0], "fraction")
			require.LessOrEqual(t, len(reasons), source.MaxReasons)
		})
	}
}

func TestWorkBeyondTheBudgetIsRefused(t *testing.T) {
	long.Search(t)
	doubling := parse(t, `{'$ref':'#/definitions/0','definitions':{`+repeat(100, func(i int) string {
		return fmt.Sprintf(`'%d':{'allOf':[{'$ref':'#/definitions/%d'},{'$ref':'#/definitions/%[2]d'}]}`, i, i+1)
	})+`,'100':{'type':'null'}}}`)
	_, err := doubling.Encode([]byte("null"), nil)
	require.ErrorIs(t, err, source.ErrTooLarge)
	require.Contains(t, check(doubling, parse(t, `{'const':null}`))[0], "cannot be compared")

	_, err = parse(t, `{'pattern':'^(?=a)(a|aa)+$'}`).Encode([]byte(`"`+strings.Repeat("a", 200)+`b"`), nil)
	require.ErrorIs(t, err, source.ErrTooLarge)
	for _, text := range []string{`{"minimum":1e999999999}`, `{"$ref":"#/d/0","d":[` + repeat(2000, func(i int) string {
		return fmt.Sprintf(`{"$ref":"#/d/%d"}`, i+1)
	}) + `,{}]}`} {
		_, err = Parse(&source.File{Text: text})
		require.ErrorIs(t, err, source.ErrTooLarge)
	}
}

func check(reader, writer *Schema) []string { return Check(reader, writer, false, nil) }

// firstFlaw returns nil for a schema without flaws.
func (s *Schema) firstFlaw() error {
	flaws, err := s.Flaws(nil)
	return cmp.Or(err, flaws.Err())
}

func TestLenientCheckAllowsOnlyNewOptionalProperties(t *testing.T) {
	const a, b = `'a':{'type':'string'}`, `'b':{'type':'integer'}`
	object := func(properties, rest string) string {
		return `{'type':'object','properties':{` + properties + `}` + rest + `}`
	}
	events := func(first, second string) string {
		return `{'oneOf':[` + object(`'is':{'const':1},`+first, `,'required':['is']`) + `,` + object(`'is':{'const':2},`+second, `,'required':['is']`) + `]}`
	}
	for _, c := range []struct {
		writer, reader string
		allowed        bool
	}{
		{object(a, ""), object(a+","+b, ""), true},
		{object(a, `,'additionalProperties':true`), object(b, ""), true},
		{`{'items':` + object(a, "") + `}`, `{'items':` + object(a+","+b, "") + `}`, true},
		{events(a, b), events(a+","+b, b), true},
		{object(a, ""), object(a+","+b, `,'required':['b']`), false},
		{object(a, ""), object(a, `,'additionalProperties':false`), false},
		{object(`'b':{}`, ""), object(b, ""), false},
		{object(a, `,'required':['b']`), object(b, ""), false},
		{object(a, `,'additionalProperties':{'type':'string'}`), object(b, ""), false},
		{events(a, b), object(`'a':{'type':'integer'}`, ""), false},
	} {
		reader, writer := parse(t, c.reader), parse(t, c.writer)
		require.NotEmpty(t, check(reader, writer), c.reader)
		reasons := Check(reader, writer, true, nil)
		require.Equal(t, c.allowed, reasons == nil, "%s reads %s: %v", c.reader, c.writer, reasons)
	}
}
