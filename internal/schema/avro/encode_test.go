package avro

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	library "github.com/twmb/avro"
)

func TestValuesAreNotEncodedAsOtherValues(t *testing.T) {
	const decimal = `{'type':'bytes','logicalType':'decimal','precision':18,'scale':2}`
	const line = `['null',{'type':'record','name':'n.Line','fields':[{'name':'price','type':` + decimal + `}]}]`
	for _, c := range []struct{ typ, value, refusal string }{
		{decimal, `"12.34"`, `field f: write the decimal "12.34" as a number`},
		{decimal, `"-12"`, "as a number"},
		{decimal, `12.34`, ""},
		{decimal, `"\u0004Ò"`, "as a number"},
		{decimal, `"n/a"`, "as a number"},
		{decimal, `""`, "as a number"},
		{decimal, `"12.50 "`, "as a number"},
		{decimal, `1e16`, "too large for a decimal with precision 18"},
		{`{'type':'bytes','logicalType':'big-decimal'}`, `"1.5"`, "as a number"},
		{`{'type':'fixed','name':'F','size':1,'logicalType':'decimal','precision':3}`, `128`, "has 1 bytes, and 128 takes 2"},
		{line, `{"price":12.345}`, "field f.price: 12.345 has 3 digits after the point"},
		{`'float'`, `1e60`, "field f: 1e60 is beyond the range"},
		{`'float'`, `1e-60`, "the nearest is 0"},
		{`'float'`, `16777217`, "the nearest is 1.6777216e+07"},
		{`'float'`, `0.10000000149011612`, ""},
		{`'double'`, `9007199254740993`, "cannot hold"},
		{`'int'`, `2147483648`, "does not allow 2147483648"},
		{`'long'`, `1.5`, "does not allow 1.5"},
		{`'bytes'`, `"€"`, "is not a byte"},
		{`'string'`, `"\ud83d!"`, "field f: an escape"},
		{`'string'`, `"\ud83d\ude00 \ufffd \\ud83d"`, ""},
		{`{'type':'map','values':'int'}`, `{"a":1,"a":2}`, "field f.a: it is given twice"},
		{`['int',{'type':'map','values':'string'}]`, `{"int":"1"}`, `the type int does not allow "1"`},
		{`{'type':'fixed','name':'F','size':4,'logicalType':'decimal','precision':9}`, `"1234"`, "as a number"},
		{`'bytes'`, `"12.34"`, ""},
		{`['null',` + decimal + `]`, `"1.5"`, "as a number"},
		{`['null',` + decimal + `]`, `{"bytes":"1.5"}`, "as a number"},
		{`['string',` + decimal + `]`, `{"string":"1.5"}`, ""},
		{line, `{"price":"1.5"}`, "field f.price:"},
		{line, `{"Line":{"price":"1.5"}}`, "field f.price:"},
		{`{'type':'array','items':` + line + `}`, `[null,{"n.Line":{"price":"1.5"}}]`, "field f[1].price:"},
		{`'double'`, `null`, "field f: the type double does not allow null"},
		{`{'type':'map','values':'float'}`, `{"a":1,"b":null}`, "field f.b:"},
		{`['double','null']`, `null`, ""},
		{`'double'`, `"NaN"`, ""},
		{`{'type':'record','name':'D','fields':[{'name':'d','type':'double','default':1}]}`, `{}`, ""},
	} {
		_, err := parse(t, record(`{'name':'f','type':`+c.typ+`}`)).Encode([]byte(`{"f":` + c.value + `}`))
		if c.refusal == "" {
			require.NoError(t, err, c.value)
		} else {
			assert.ErrorContains(t, err, c.refusal, c.value)
		}
	}
}

func TestRecordsAreThoseOfAnotherLibrary(t *testing.T) {
	const decimal = `'logicalType':'decimal','precision':9,'scale':2}`
	for typ, values := range map[string]string{
		`{'type':'bytes',` + decimal:                                `0 1.27 1.28 -1.28 -1.29 -0.01 9999999.99 1e3`,
		`{'type':'fixed','name':'F','size':5,` + decimal:            `0 -1.29 2.56`,
		`{'type':'bytes','logicalType':'big-decimal'}`:              `0 -1.29 100 0.00001`,
		`['null','boolean','int','float','string']`:                 `null true false -7 {"float":0.1} "é" {"float":"-Infinity"}`,
		`['null',{'type':'long','logicalType':'timestamp-millis'}]`: `5 {"long":5} {"long.timestamp-millis":5}`,
		`{'type':'array','items':{'type':'map','values':'double'}}`: `[] [{}] [{"a":1e300},{"":-0.5}]`,
		record(`{'name':'a','type':{'type':'bytes',` + decimal + `,'default':'ÿ'},{'name':'b','type':['float','R'],'default':0.123456789}`): `{} {"b":{"a":1}}`,
	} {
		s, other := parse(t, typ), library.MustParse(file(typ).Text)
		for document := range strings.FieldsSeq(values) {
			var value any
			require.NoError(t, other.DecodeJSON([]byte(document), &value, library.TaggedUnions()))
			want, err := other.Encode(value)
			require.NoError(t, err)
			decoded, err := s.Decode(want, 1<<16)
			require.NoError(t, err)
			for _, form := range []string{document, string(decoded)} {
				got, err := s.Encode([]byte(form))
				require.NoError(t, err, form)
				require.Equal(t, want, got, form)
			}
		}
	}
}

func TestBareValuesTakeABranchThatHoldsThem(t *testing.T) {
	s := parse(t, `{'type':'array','items':['int','float','double','string']}`)
	payload, err := s.Encode([]byte(`[1,0.5,4294967297,"NaN"]`))
	require.NoError(t, err)
	decoded, err := s.Decode(payload, 1<<16)
	require.NoError(t, err)
	require.Equal(t, `[{"int":1},{"float":0.5},{"double":4294967297},{"string":"NaN"}]`, string(decoded))
}

func TestTimesAreTakenAsTheyAreShown(t *testing.T) {
	for _, c := range []struct{ kind, logicalType, text, number string }{
		{"int", "date", "1970-01-02", "1"},
		{"int", "date", "1969-07-20", "-165"},
		{"int", "time-millis", "01:00:00.5", "3600500"},
		{"long", "timestamp-millis", "1970-01-01T02:00:01.5+02:00", "1500"},
		{"long", "timestamp-micros", "1969-12-31T23:59:59.999999Z", "-1"},
		{"long", "timestamp-millis", "1970-01-01T00:00:00.0001Z", ""},
		{"long", "timestamp-nanos", "9999-01-01T00:00:00Z", ""},
		{"int", "date", "1970-02-30", ""},
		{"int", "other", "1970-01-02", ""},
	} {
		s := parse(t, record(`{'name':'f','type':['null',{'type':'`+c.kind+`','logicalType':'`+c.logicalType+`'}]}`))
		got, err := s.Encode([]byte(`{"f":"` + c.text + `"}`))
		if c.number == "" {
			assert.ErrorContains(t, err, "does not allow", c.text)
			continue
		}
		require.NoError(t, err, c.text)
		want, err := s.Encode([]byte(`{"f":` + c.number + `}`))
		require.NoError(t, err)
		assert.Equal(t, want, got, c.text)
	}
}
