package format

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func parseProto(t *testing.T, text string) *Schema {
	t.Helper()
	s, err := Parse(Source{Type: Protobuf, Text: text}, nil)
	require.NoError(t, err, text)
	return s
}

func asDescriptor(t *testing.T, text string) string {
	descriptor, _ := parseProto(t, text).Serialized()
	return descriptor
}

// NAME.wire is what Wire 7.2.2 prints for NAME.proto without the positions of its fields. NAME.karapace is what Karapace prints for
// its text, and NAME.karapace-descriptor for its descriptor.
func TestSchemasAreFoundAsOtherProgramsPrintThem(t *testing.T) {
	for name, ofText := range map[string]Likeness{"event": Stripped, "legacy": Rearranged} {
		read := func(ending string) string {
			content, err := os.ReadFile(filepath.Join("testdata", name+"."+ending))
			require.NoError(t, err)
			return string(content)
		}
		text := read("proto")
		for _, c := range []struct {
			sent, stored string
			want         Likeness
		}{
			{text, read("wire"), Rearranged},
			{text, read("karapace"), ofText},
			{read("wire"), parseProto(t, text).Text(false), Rearranged},
			{asDescriptor(t, text), read("karapace-descriptor"), Stripped},
		} {
			sent, stored := parseProto(t, c.sent), parseProto(t, c.stored)
			assert.Equal(t, c.want, sent.Identity().Like(stored.Identity(), false), c.stored)
			assert.Empty(t, append(Check(sent, stored), Check(stored, sent)...), c.stored)
		}
	}
}

func TestChangedSchemasStayApart(t *testing.T) {
	m := func(body string) string { return `syntax = "proto3"; message M { ` + body + " }" }
	plain, deprecated := m("int32 a = 1;"), m("int32 a = 1 [deprecated = true];")
	for what, c := range map[string]struct{ sent, stored string }{
		"name":                        {asDescriptor(t, m("int32 b = 1;")), plain},
		"presence":                    {asDescriptor(t, m("optional int32 a = 1;")), plain},
		"oneof":                       {m("oneof x { int32 a = 1; } oneof y { int32 b = 2; }"), m("oneof y { int32 a = 1; } oneof x { int32 b = 2; }")},
		"order of messages":           {plain + "message A {} message B {}", plain + "message B {} message A {}"},
		"order of nested messages":    {m("message A {} message B {}"), m("message B {} message A {}")},
		"index after a map":           {asDescriptor(t, m("message A {} map<int32, A> a = 1;")), m("map<int32, A> a = 1; message A {}")},
		"default constant":            {"enum E { A = 1; B = 2; }", "enum E { B = 2; A = 1; }"},
		"option in a text":            {deprecated, plain},
		"option removed":              {asDescriptor(t, plain), deprecated},
		"option added to an own text": {asDescriptor(t, deprecated), parseProto(t, plain).Text(false)},
	} {
		assert.Equal(t, Different, parseProto(t, c.sent).Identity().Like(parseProto(t, c.stored).Identity(), true), what)
	}
}

func TestAnotherOrderIsCloserThanAnotherSpellingOfANumber(t *testing.T) {
	of := func(text string) *Identity {
		s, err := Parse(Source{Type: JSON, Text: text}, nil)
		require.NoError(t, err)
		return s.Identity()
	}
	sent := of(`{"type":"number","maximum":1}`)
	assert.Equal(t, Normalized, sent.Like(of(`{"maximum":1,"type":"number"}`), false))
	assert.Equal(t, Rearranged, sent.Like(of(`{"maximum":1.0,"type":"number"}`), false))
}
