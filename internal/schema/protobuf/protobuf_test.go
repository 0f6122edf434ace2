package protobuf

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/kbroker/kbroker/internal/schema/source"
)

const (
	proto2 = `syntax = "proto2"; `
	proto3 = `syntax = "proto3"; `
)

func parse(t *testing.T, text string, imports ...source.Import) *Schema {
	t.Helper()
	s, err := Parse(&source.File{Text: text, Imports: imports})
	require.NoError(t, err, text)
	return s
}

func imported(name, text string, imports ...source.Import) source.Import {
	return source.Import{Name: name, File: &source.File{Text: text, Imports: imports}}
}

const order = proto3 + `package shop;
import "google/type/money.proto"; import "google/protobuf/timestamp.proto";
import "confluent/type/decimal.proto"; import "confluent/meta.proto"; import public "address.proto";
option java_package = "example.shop"; option go_package = "shop";
// An order.
message Order {
  option (confluent.message_meta).doc = "An order";
  message Line { string sku = 1 [json_name = "article"]; }
  int64 order_id = 9;
  map<string, Line> lines = 2;
  enum State { NEW = 0; PAID = 2; SENT = 1; }
  oneof payment { google.type.Money cash = 3; string card = 4; }
  message Note { optional string text = 1; }
  google.protobuf.Timestamp at = 5;
  confluent.type.Decimal total = 6 [(confluent.field_meta) = {params: [{key: "scale", value: "2"}, {key: "precision", value: "9"}]}];
  Address address = 7; repeated State states = 8 [packed = false];
  reserved 20 to 30; reserved "old";
}
service Orders { rpc Place(Order) returns (stream Order); }`

var address = imported("address.proto", proto3+`package shop; message Address { string city = 1; }`)

func TestEveryFormOfASchemaPrintsTheSame(t *testing.T) {
	runtime, err := proto.Marshal(protodesc.ToFileDescriptorProto(structpb.File_google_protobuf_struct_proto))
	require.NoError(t, err)
	for _, text := range []string{
		order, base64.StdEncoding.EncodeToString(runtime),
		proto2 + `message A { message B {} required group G = 1 { optional bytes b = 1 [default = "\001\""]; } extensions 5 to 9;
			oneof o { int32 x = 2; group H = 3 {} } enum E { Y = 1; X = 0; } } extend A { optional double d = 5 [default = inf]; }`,
		`edition = "2023"; option features.field_presence = IMPLICIT; message A { A a = 1 [features.message_encoding = DELIMITED]; }`,
		proto3 + `package p; message B {} message A { message B {} .p.B outer = 1; B inner = 2; }`,
	} {
		s := parse(t, text, address)
		require.NoError(t, s.Flaws().Err())
		for _, form := range []string{s.Canonical(), s.Serialized(), "\r\n" + strings.ReplaceAll(text, "\n", "\r\n")} {
			again := parse(t, form, imported("address.proto", parse(t, address.File.Text).Serialized()))
			require.Equal(t, s.Printed(false), again.Printed(false))
			require.Equal(t, s.Canonical(), again.Canonical())
		}
		require.Equal(t, s.Printed(true), parse(t, s.Normalized(), address).Printed(true))
	}
	s := parse(t, order, address)
	require.Contains(t, s.Canonical(), "  Address address = 7;\n")
	require.NotEqual(t, s.Printed(false), s.Printed(true))
	note, err := parse(t, s.Canonical(), address).Message("Order.Note")
	require.NoError(t, err)
	require.Equal(t, []int{0, 2}, note, "the map's entry stays between Line and Note")
}

func TestMapsAsJavaPrintsThem(t *testing.T) {
	const entry = `message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; } `
	plain := parse(t, proto3+`message A { map<string, int32> tags = 1; message B {} }`)
	text := proto3 + `message A { repeated .A.TagsEntry tags = 1; ` + entry + `message B {} }`
	java := parse(t, text)
	require.NoError(t, java.Flaws().Err())
	require.Equal(t, plain.Printed(false), java.Printed(false))
	require.Equal(t, text, java.Canonical(), "Java would give B another position in the short form")
	require.Contains(t, parse(t, proto3+`message A { repeated TagsEntry tags = 1; `+entry+`}`).Canonical(), "map<string, int32> tags")
}

func TestWrongOptionsAreOnlyFlaws(t *testing.T) {
	for _, option := range []string{"(unknown) = 1", "unknown = 1"} {
		s := parse(t, proto3+`message A { int32 a = 1 [deprecated = true, `+option+`]; } message B { int32 b = 1 [json_name = "c"]; }`)
		require.ErrorContains(t, s.Flaws().Err(), "unknown")
		require.Contains(t, s.Printed(false), "[deprecated = true]")
		require.Contains(t, s.Canonical(), option, "the stored text loses nothing")
		require.Contains(t, s.Printed(false), `[json_name = "c"]`)
	}
	s := parse(t, proto3+`message A { int32 a = 1 [(confluent.field_meta).tags = "PII"]; }`)
	require.NoError(t, s.Flaws().Err())
	require.Contains(t, s.Canonical(), "PII")
}

func TestRefusals(t *testing.T) {
	onDisk := filepath.Join(t.TempDir(), "a.proto")
	require.NoError(t, os.WriteFile(onDisk, []byte(proto3), 0o644))
	for text, want := range map[string]string{
		proto3 + "\nmessage A { B b = 1; }":        "line 2, column 13: field A.b: unknown type B",
		proto3 + fmt.Sprintf("import %q;", onDisk): "register the file",
		proto3 + `import "loop";`:                  "cycle",
		"abcd":                                     "neither Protobuf source",
		" ":                                        "empty",
		proto3 + "option (a) = " + strings.Repeat("{a:", 100_000):          "nested deeper",
		proto3 + "option (a)" + strings.Repeat(".a", 100_000) + " = true;": "nested deeper",
	} {
		_, err := Parse(&source.File{Text: text, Imports: []source.Import{imported("loop", proto3+`import "loop";`)}})
		assert.ErrorContains(t, err, want)
	}
	var below []source.Import
	text := proto3
	for i := range 60 {
		below = []source.Import{imported(fmt.Sprint("a", i), text, below...), imported(fmt.Sprint("b", i), text, below...)}
		text = proto3 + fmt.Sprintf(`import public "a%d"; import public "b%[1]d";`, i)
	}
	_, err := Parse(&source.File{Text: text, Imports: below})
	require.ErrorIs(t, err, source.ErrTooLarge)
}

func TestEverydayChanges(t *testing.T) {
	m := func(body string) string { return proto3 + "enum E { X = 0; } message N {} message M { " + body + " }" }
	// backward is a part of the reason why the new schema cannot read the old one's data, and forward the reverse.
	for _, c := range []struct{ old, new, backward, forward string }{
		{m("int32 a = 1;"), m("optional int64 renamed = 1; string b = 2; oneof o { int32 c = 3; N d = 4; }"), "", ""},
		{m("int32 a = 1;"), m("E a = 1;"), "", ""},
		{m("int32 a = 1;"), m("sint32 a = 1;"), "M.a: field 1 has the type sint32 in the reader, and int32", "M.a"},
		{m("string a = 1;"), m("bytes a = 1;"), "", "UTF-8"},
		{m("N a = 1;"), m("M a = 1;"), "type M in the reader", "type N in the reader"},
		{m("string a = 1; N b = 2;"), m("repeated string a = 1; repeated N b = 2;"), "", ""},
		{m("int32 a = 1;"), m("repeated int32 a = 1;"), "repeated", "repeated"},
		{m("map<string, int32> a = 1;"), m("map<string, int64> b = 1;"), "", ""},
		{m("map<string, int32> a = 1;"), m("map<string, N> a = 1;"), "M.a: field 1 has map values of the type N in", "M.a"},
		{m("repeated AEntry a = 1; message AEntry { string key = 1; int32 value = 2; }"), m("map<string, int64> b = 1;"), "", ""},
		{m("repeated AEntry a = 1; message AEntry { string key = 1; N value = 2; }"), m("map<string, int64> a = 1;"), "M.a", "M.a"},
		{m(""), m("message Inner {}"), "", "M.Inner: the reader does not have"},
		{m(""), m("") + "package p;", "package", "package"},
		{m("int32 a = 1;"), m("oneof o { int32 a = 1; }"), "", ""},
		{m("int32 a = 1; int32 b = 2;"), m("oneof o { int32 a = 1; int32 b = 2; }"), "M.o: the writer can set both a and b", ""},
		{m("oneof o { int32 a = 1; }"), m("oneof o { int32 a = 1; int32 b = 2; }"), "", "M.b: the reader's oneof o"},
		{proto2 + "message M {}", proto2 + "message M { required int32 a = 1; }", "requires field 1", "required field 1"},
	} {
		before, after := parse(t, c.old), parse(t, c.new)
		for want, reasons := range map[*string][]string{&c.backward: Check(after, before), &c.forward: Check(before, after)} {
			if *want == "" {
				assert.Empty(t, reasons, c.new)
			} else {
				assert.Contains(t, strings.Join(reasons, "\n"), *want, c.new)
			}
		}
	}
	changed := imported("address.proto", proto3+`package shop; message Address { double city = 1; }`)
	require.Equal(t, []string{"shop.Address.city: field 1 has the type double in the reader, and string in the writer"},
		Check(parse(t, order, changed), parse(t, order, address)))
}

func TestRecords(t *testing.T) {
	s := parse(t, order, address)
	const document = `{"order_id":"9007199254740993","lines":{"a":{"sku":"x"}},"at":"2026-01-31T12:00:00Z","address":{"city":"Köln"},"states":["PAID"]}`
	payload, err := s.Encode([]byte(document), []int{0})
	require.NoError(t, err)
	decoded, err := s.Decode(payload, []int{0}, 1<<20)
	require.NoError(t, err)
	require.Equal(t, document, string(decoded))

	_, err = s.Encode([]byte(`{"missing":1}`), []int{0})
	require.ErrorContains(t, err, "missing")
	_, err = s.Decode(payload[:len(payload)-1], []int{0}, 1<<20)
	require.Error(t, err)
	_, err = s.Decode(payload, []int{0, 9}, 1<<20)
	require.ErrorContains(t, err, "no message type at position [0 9]")
	_, err = s.Message("Address")
	require.ErrorContains(t, err, "but has: Order")
}

func TestDecodingIsBounded(t *testing.T) {
	s := parse(t, proto3+`import "google/protobuf/any.proto"; message A { repeated A a = 1; google.protobuf.Any any = 2; }`)
	field := func(number protowire.Number, content []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), content)
	}
	var nested, packed []byte
	for range 200 {
		nested = field(1, nested)
		packed = field(2, append(field(2, packed), field(1, []byte("x/A"))...))
	}
	for _, payload := range [][]byte{nested, packed, []byte(strings.Repeat("\n\x00", 100_000))} {
		_, err := s.Decode(payload, []int{0}, 1<<20)
		require.ErrorIs(t, err, source.ErrTooLarge)
	}
}

func TestSerializedFormIsADescriptor(t *testing.T) {
	raw, err := base64.StdEncoding.DecodeString(parse(t, order, address).Serialized())
	require.NoError(t, err)
	var file descriptorpb.FileDescriptorProto
	require.NoError(t, proto.Unmarshal(raw, &file))
	require.Equal(t, ".shop.Order.LinesEntry", file.MessageType[0].Field[1].GetTypeName())
	require.Contains(t, file.Dependency, "address.proto")
}

func TestAnyOfAnUnknownTypeStaysBytes(t *testing.T) {
	s := parse(t, proto3+`import "google/protobuf/any.proto"; message E { string id = 1; repeated google.protobuf.Any body = 2; }`)
	const document = `{"id":"a","body":[{"@type":"x/google.protobuf.StringValue","value":"text"},` +
		`{"@type":"x/E","body":[{"@type":"x/Other","value":"CAc="}]},{"@type":"x/Empty","value":""}]}`
	payload, err := s.Encode([]byte(document), []int{0})
	require.NoError(t, err)
	require.Contains(t, string(payload), "x/Other\x12\x02\x08\x07")
	decoded, err := s.Decode(payload, []int{0}, 1<<20)
	require.NoError(t, err)
	require.Equal(t, document, string(decoded))
	_, err = s.Encode([]byte(`{"body":[{"@type":"x/Other","n":7}]}`), []int{0})
	require.ErrorContains(t, err, "field body[0]: the schema does not import")
}

func TestValuesAreNotEncodedAsOtherValues(t *testing.T) {
	s := parse(t, proto3+`import "google/protobuf/struct.proto"; import "google/protobuf/wrappers.proto";
		import "google/protobuf/timestamp.proto"; message M { float f = 1; int64 n = 2; map<string, M> m = 3;
		google.protobuf.Struct s = 4; repeated google.protobuf.FloatValue w = 5; google.protobuf.Timestamp at = 6; bytes b = 7; }`)
	for document, want := range map[string]string{
		`{"f":16777217}`: "field f:", `{"f":"1,5"}`: "field f:", `{"n":"1,234"}`: "field n:", `{"m":{"a":{"f":"1e-60"}}}`: "field m.a.f:",
		`{"s":{"id":[9007199254740993]}}`: "field s.id[0]:", `{"w":[1,1e-60]}`: "field w[1]:", `{"w":1}`: "field w:", `{"at":"today"}`: "field at:",
		`{"b":"tea"}`: "field b:", `{"at":"2026-01-01T00:00:00,1234567891Z"}`: "field at:",
	} {
		_, err := s.Encode([]byte(document), []int{0})
		assert.ErrorContains(t, err, want, document)
	}
	_, err := s.Encode([]byte(`{"f":0.1,"n":"-5","m":null,"s":{"a":"1,5"},"w":["NaN"],"at":"2026-01-02T03:04:05Z"}`), []int{0})
	require.NoError(t, err)
}
