package avro

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/schema/source"
)

// file takes single quotes for double ones.
func file(text string, imports ...source.Import) *source.File {
	return &source.File{Text: strings.ReplaceAll(text, "'", `"`), Imports: imports}
}

func parse(t *testing.T, text string, imports ...source.Import) *Schema {
	t.Helper()
	s, err := Parse(file(text, imports...))
	require.NoError(t, err, text)
	return s
}

func check(reader, writer *Schema) []string { return Check(reader, writer, nil) }

func record(fields string) string { return `{'type':'record','name':'R','fields':[` + fields + `]}` }

func TestCanonicalText(t *testing.T) {
	s := parse(t, `/* A licence. */ {'z':1e3,'aliases':['shop.Old'],'a':'<//>','name':'shop.Order','type':'record','fields':[
		{'default':'1.50','type':{'type':'double'},'name':'total','order':'ascending'}, // The sum.
		{'name':'next','type':['null','shop.Order'],'doc':'é\n'}]}`)
	const head = `{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"total","type":"double","default":1.5},` +
		`{"name":"next","type":["null","Order"],"doc":"é\n"}],`
	require.Equal(t, head+`"z":1000.0,"a":"<//>","aliases":["Old"]}`, s.Canonical())
	require.Equal(t, head+`"a":"<//>","z":1000.0,"aliases":["Old"]}`, s.Normalized())
	require.Equal(t, s.Canonical(), parse(t, s.Canonical()).Canonical())
}

func TestImportedTypesAreUsedByName(t *testing.T) {
	unit := source.Import{Name: "u.Unit", File: file(`{'type':'enum','name':'u.Unit','symbols':['KG']}`)}
	imports := []source.Import{
		{Name: "a", File: file(`{'type':'record','name':'A','fields':[{'name':'unit','type':'u.Unit'}]}`, unit)},
		{Name: "b", File: file(`{'type':'record','name':'B','fields':[{'name':'unit','type':` + unit.File.Text + `}]}`)},
	}
	s := parse(t, `['A','B','u.Unit']`, imports...)
	require.NoError(t, s.Flaws().Err())
	require.Equal(t, `["A","B","u.Unit"]`, s.Canonical())
	payload, err := s.Encode([]byte(`{"B":{"unit":"KG"}}`))
	require.NoError(t, err)
	require.Equal(t, []byte{2, 0}, payload)
}

func TestMistakes(t *testing.T) {
	for text, want := range map[string]string{
		record(`{'name':'a','type':'strng'}`):                          `field R.a: the type "strng" is unknown`,
		record(`{'name':'a','type':['int','int']}`):                    "field R.a: a union contains int twice",
		record(`{'name':'a','type':'int'},{'name':'a','type':'long'}`): "two fields",
		record(`{'name':'a','type':` + record("") + `}`):               "defined twice",
		`{'type':'fixed','name':'F'}`:                                  "size",
		"{\n'type':'int',}":                                            "line 2, column 14",
		strings.Repeat(`{'type':'array','items':`, 501):                "nested deeper",
	} {
		_, err := Parse(file(text))
		assert.ErrorContains(t, err, want)
	}
	for text, want := range map[string]string{
		record(`{'name':'a','type':'int','default':null}`):                               "R.a: the default null",
		`{'type':'record','name':'a-b.R','fields':[{'name':'a','type':'int'}]}`:          `"a-b" is invalid`,
		record(`{'name':'a','type':['int',{'type':'enum','name':'E','symbols':['1']}]}`): `symbol "1"`,
	} {
		s := parse(t, text)
		assert.ErrorContains(t, s.Flaws().Err(), want)
		assert.Empty(t, check(s, s))
		_, err := s.Encode([]byte(`{"a":1}`))
		assert.NoError(t, err)
	}
	for _, text := range []string{
		record(`{'name':'a','type':['null','string'],'default':'x'}`), `{'type':'bytes','logicalType':'decimal'}`, `[]`,
		record(`{'name':'größe','type':{'type':'string','avro.java.string':'String'}}`),
	} {
		assert.NoError(t, parse(t, text).Flaws().Err(), text)
	}
}

func TestReasonsNameTheField(t *testing.T) {
	line := func(fields string) string {
		return record(`{'name':'lines','type':['null',{'type':'array','items':{'type':'record','name':'L','fields':[` + fields + `]}}]}`)
	}
	old := parse(t, line(`{'name':'n','type':'long'},{'name':'e','type':{'type':'enum','name':'E','symbols':['A','B']}}`))
	require.Equal(t, []string{
		"R.lines[].count: the reader's type int cannot read the writer's type long",
		"R.lines[].e: the reader's enum E has no default, and lacks the writer's symbols B",
		"R.lines[].added: the reader's field has no default, and the writer does not have the field",
	}, check(parse(t, line(`{'name':'count','aliases':['n'],'type':'int'},{'name':'e','type':{'type':'enum','name':'E','symbols':['A']}},`+
		`{'name':'added','type':'int'}`)), old))
	require.Empty(t, check(parse(t, line(`{'name':'n','type':['null','double']},{'name':'added','type':'int','default':0}`)), old))
}

// doubling returns a record that has 2^60 fields of the type leaf.
func doubling(leaf string) string {
	text, name := leaf, leaf
	for i := range 60 {
		text = fmt.Sprintf(`{'type':'record','name':'R%d','fields':[{'name':'a','type':%s},{'name':'b','type':%s}]}`, i, text, name)
		name = fmt.Sprintf("'R%d'", i)
	}
	return text
}

func TestWorkIsBounded(t *testing.T) {
	require.Empty(t, check(parse(t, doubling("'long'")), parse(t, doubling("'int'"))))
	require.Len(t, check(parse(t, doubling("'int'")), parse(t, doubling("'long'"))), source.MaxReasons)
	require.NoError(t, parse(t, doubling("'null'")).Flaws().Err())
	for text, payload := range map[string][]byte{
		doubling("'null'"):                         nil,
		`{'type':'array','items':'null'}`:          binary.AppendVarint(nil, 1<<60),
		record(`{'name':'a','type':['null','R']}`): []byte(strings.Repeat("\x02", 10_000)),
	} {
		_, err := parse(t, text).Decode(payload, 1<<16)
		require.ErrorIs(t, err, source.ErrTooLarge)
	}
}

func TestDefaultsThatExpandAreBounded(t *testing.T) {
	for _, text := range []string{
		strings.ReplaceAll(strings.ReplaceAll(doubling("'null'"), `'type':'R`, `'default':{},'type':'R`), `'type':{`, `'default':{},'type':{`),
		record(`{'name':'a','type':'R','default':{}}`),
		record(`{'name':'a','type':['R',{'type':'map','values':['R',{'type':'map','values':'R'}]}],'default':` +
			strings.Repeat(`{'a':`, 200) + "1" + strings.Repeat("}", 200) + `}`),
	} {
		s := parse(t, strings.ReplaceAll(text, `'type':'null'`, `'type':'null','default':null`))
		require.Error(t, s.Flaws().Err())
		_, err := s.Encode([]byte("{}"))
		require.Error(t, err)
	}
}

func TestRecords(t *testing.T) {
	s := parse(t, record(`{'name':'id','type':'long'},{'name':'ok','type':'boolean'},{'name':'f','type':'float'},{'name':'d','type':'double'},
		{'name':'note','type':['null','string'],'default':null},{'name':'raw','type':'bytes'},{'name':'tags','type':{'type':'map','values':'int'}},
		{'name':'price','type':{'type':'bytes','logicalType':'decimal','precision':9,'scale':2}},
		{'name':'at','type':{'type':'long','logicalType':'timestamp-millis'}},
		{'name':'list','type':{'type':'array','items':[{'type':'enum','name':'n.E','symbols':['A']},{'type':'fixed','name':'F','size':1}]}}`))
	const document = `{"id":9007199254740993,"ok":true,"f":0.1,"d":"NaN","note":{"string":"é"},"raw":"\u0000ÿ","tags":{"a":1},` +
		`"price":-12.30,"at":1769860800000,"list":[{"n.E":"A"},{"F":"x"}]}`
	payload, err := s.Encode([]byte(document))
	require.NoError(t, err)
	decoded, err := s.Decode(payload, 1<<16)
	require.NoError(t, err)
	require.Equal(t, document, string(decoded))

	bare, err := s.Encode([]byte(strings.Replace(document, `{"string":"é"}`, `"é"`, 1)))
	require.NoError(t, err)
	require.Equal(t, payload, bare)
	for _, wrong := range [][2]string{{`"ok":true`, `"ok":1`}, {`"ok":true,`, ""}, {`"note"`, `"typo"`}, {"-12.30", "1.234"}} {
		_, err = s.Encode([]byte(strings.Replace(document, wrong[0], wrong[1], 1)))
		assert.Error(t, err, wrong[1])
	}

	random := rand.New(rand.NewPCG(1, 1))
	for i := range payload {
		_, err := s.Decode(payload[:i], 1<<16)
		require.Error(t, err)
		for range 20 {
			damaged := slices.Clone(payload)
			damaged[i] = byte(random.Uint32())
			decoded, err := s.Decode(damaged, 1<<16)
			require.True(t, err != nil || json.Valid(decoded), "%s", decoded)
		}
	}
}
