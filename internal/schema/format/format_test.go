package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

var samples = map[Type]string{
	Avro:     "{\"type\": \"record\", \"name\": \"R\",\n\"doc\": \"Größe\", \"fields\": []}\n",
	Protobuf: "// Größe\nsyntax = \"proto3\";\nmessage M {}\n",
	JSON:     "{\"type\": \"object\",\n\"title\": \"Größe\"}\n",
}

func asUTF16(text string, order binary.AppendByteOrder) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

func TestSavedFormsOfAFileHaveOneKey(t *testing.T) {
	for format, text := range samples {
		detected, err := Detect("-", text)
		require.NoError(t, err)
		require.Equal(t, format, detected)
		want, err := Parse(Source{Type: format, Text: text}, nil)
		require.NoError(t, err)
		for _, saved := range []string{
			"\ufeff" + text, strings.ReplaceAll(text, "\n", "\r\n"), strings.ReplaceAll(text, "\n", "\r"), want.Text(false),
			asUTF16("\ufeff"+text, binary.LittleEndian), asUTF16("\ufeff"+text, binary.BigEndian),
		} {
			got, err := Parse(Source{Type: format, Text: saved}, nil)
			require.NoError(t, err, "%q", saved)
			require.NoError(t, got.Validate())
			require.Equal(t, want.Key(false), got.Key(false))
			require.Empty(t, Check(got, want))
		}
	}
	_, err := Parse(Source{Type: JSON, Text: "{\n\"title\": \"Gr\xf6\xdfe\"}"}, nil)
	require.ErrorContains(t, err, "line 2 is neither UTF-8")
	_, err = Detect("key.json", `{"type":"string"}`)
	require.ErrorContains(t, err, "--type")
}

func TestOnlyNormalizedKeysIgnoreTheOrderOfProperties(t *testing.T) {
	var schemas []*Schema
	for _, format := range []Type{Avro, JSON} {
		a, errA := Parse(Source{Type: format, Text: `{"type":"string","x":1,"y":2}`}, nil)
		b, errB := Parse(Source{Type: format, Text: `{"type":"string","y":2,"x":1}`}, nil)
		require.NoError(t, errors.Join(errA, errB))
		require.NotEqual(t, a.Key(false), b.Key(false))
		require.Equal(t, a.Key(true), b.Key(true))
		schemas = append(schemas, a)
	}
	require.NotEqual(t, schemas[0].Key(true), schemas[1].Key(true))
	require.Equal(t, []string{"the reader is of type AVRO, and the writer of type JSON"}, Check(schemas[0], schemas[1]))
}

// link returns a schema that refers twice to the version before it.
func link(version int32) Source {
	if version == 0 {
		return Source{Type: JSON, Text: `{"type":"string"}`}
	}
	return Source{
		Type: JSON, Text: `{"properties":{"a":{"$ref":"a"},"b":{"$ref":"b"}}}`,
		References: []Reference{{"a", "chain", version - 1}, {"b", "chain", version - 1}},
	}
}

func TestReferences(t *testing.T) {
	lookups := 0
	chain := func(ref Reference) (Source, error) {
		lookups++
		return link(ref.Version), nil
	}
	s, err := Parse(link(MaxReferenceDepth), chain)
	require.NoError(t, err)
	require.NoError(t, s.Validate())
	require.Equal(t, MaxReferenceDepth, lookups)
	_, err = s.Encode([]byte(strings.Repeat(`{"b":`, MaxReferenceDepth)+"1"+strings.Repeat("}", MaxReferenceDepth)), nil)
	require.ErrorContains(t, err, "must be string")

	_, err = Parse(link(MaxReferenceDepth+1), chain)
	require.ErrorIs(t, err, ErrTooLarge)
	_, err = Parse(link(2), func(Reference) (Source, error) { return link(2), nil })
	require.ErrorContains(t, err, "cycle")
	_, err = Parse(link(1), func(Reference) (Source, error) { return Source{Text: `"int"`}, nil })
	require.ErrorContains(t, err, "of type AVRO, not JSON")
	missing := errors.New("not found")
	_, err = Parse(link(1), func(Reference) (Source, error) { return Source{}, missing })
	require.ErrorIs(t, err, missing)
}

func TestSizesAreLimited(t *testing.T) {
	large := `"int"` + strings.Repeat(" ", MaxBytes-5)
	_, err := Parse(Source{Text: large + " "}, nil)
	require.ErrorIs(t, err, ErrTooLarge)
	for text, count := range map[string]int{large: MaxTotalBytes / MaxBytes, `"int"`: MaxReferences + 1} {
		src := Source{Text: `"int"`}
		for i := range count {
			src.References = append(src.References, Reference{Subject: fmt.Sprint(i)})
		}
		_, err = Parse(src, func(Reference) (Source, error) { return Source{Text: text}, nil })
		require.ErrorIs(t, err, ErrTooLarge)
	}
}

// Parse parses without a limit on memory.
func Parse(src Source, resolve Resolver) (*Schema, error) { return ParseWithin(nil, src, resolve) }
