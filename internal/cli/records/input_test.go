package records

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/text/encoding/unicode"
)

// parseInput returns the records of an input as key=value, separated by blanks.
func parseInput(t *testing.T, f produceFlags, in string) (string, error) {
	source, err := f.source(iotest.OneByteReader(strings.NewReader(in)), t.Logf)
	require.NoError(t, err)
	var got []string
	err = source.each(t.Context(), func(rec *kgo.Record) error { return checkTimestamp(rec.Timestamp) }, func(rec *kgo.Record) {
		got = append(got, fmt.Sprintf("%s=%s", appendQuoted(nil, rec.Key), appendQuoted(nil, rec.Value)))
	})
	return strings.Join(got, " "), err
}

func TestInputEncodingsAndLineEnds(t *testing.T) {
	for text, f := range map[string]produceFlags{
		"ä\t😀\nb\t\n": {format: "value", separator: `\t`},
		"ä 😀\nb \n":   {format: `%k %v\n`},
		`{"key":"ä","value":"😀"}` + "\n\n{\n" + `"key":"b","value":""}` + "\n": {format: "json"},
	} {
		windows := "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")
		inputs := []string{text, strings.TrimSuffix(text, "\n"), windows}
		for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
			wide, err := unicode.UTF16(order, unicode.IgnoreBOM).NewEncoder().String(windows)
			require.NoError(t, err)
			inputs = append(inputs, wide)
		}
		for _, in := range inputs {
			got, err := parseInput(t, f, in)
			require.NoError(t, err, "%q", in)
			require.Equal(t, `"ä"="😀" "b"=""`, got, "%q", in)
		}
	}
}

func TestInputWithCarriageReturnsAsLineEndsGivesAWarning(t *testing.T) {
	byLine := produceFlags{format: "value", separator: "="}
	for _, tc := range []struct {
		f        produceFlags
		in       string
		warnings int
	}{
		{byLine, "a=1\rb=2\r", 1},
		{produceFlags{format: `%k=%v\n`}, "a=1\rb=2", 1},
		{byLine, "a=1\r\n", 0},
		{byLine, "a=1\r2\nb=3\r4\n", 0},
		{produceFlags{format: "value", delimiter: `\n`}, "a\rb", 0},
		{produceFlags{format: "json"}, `{"value":"a"}` + "\r" + `{"value":"b"}`, 0},
	} {
		warnings := 0
		source, err := tc.f.source(strings.NewReader(tc.in), func(string, ...any) { warnings++ })
		require.NoError(t, err)
		require.NoError(t, source.each(t.Context(), func(*kgo.Record) error { return nil }, func(*kgo.Record) {}))
		require.Equal(t, tc.warnings, warnings, "%q", tc.in)
	}
}

func TestInputForms(t *testing.T) {
	file := filepath.Join(t.TempDir(), "f")
	require.NoError(t, os.WriteFile(file, []byte("\xff\xfe\r\n"), 0o600))
	for _, tc := range []struct {
		f        produceFlags
		in, want string
	}{
		{produceFlags{format: "value"}, "", ""},
		{produceFlags{format: "json"}, `[] [{"Value":"a"},` + "\n" + `{"value":null}] {"value":"b"}`, `null="a" null=null null="b"`},
		{produceFlags{format: "value"}, "\n\xe4", `null="" null="\xe4"`},
		{produceFlags{format: "value", delimiter: `\0`, separator: `\xfe`}, "\xff\xfea\r\n\x00\xfeb", `"\xff"="a\r\n" ""="b"`},
		{produceFlags{format: "value", separator: `\`}, `a\b`, `"a"="b"`},
		{produceFlags{format: "value", separator: `\t`}, `a\tb`, `"a"="b"`},
		{produceFlags{format: "value", files: []string{file, "-"}}, "", `null="\xff\xfe\r\n" null=""`},
		{produceFlags{format: `%V{byte}%v\n`}, "\x02\r\n\n\x00\n", `null="\r\n" null=""`},
		{produceFlags{format: "json"}, `{"key":12345678901234567890,"value":{"a": [1.0]}}`, `"12345678901234567890"="{\"a\":[1.0]}"`},
	} {
		got, err := parseInput(t, tc.f, tc.in)
		require.NoError(t, err, "%q", tc.in)
		require.Equal(t, tc.want, got)
	}
}

func TestInputErrorsNameTheLine(t *testing.T) {
	const good = `{"value":"a"}` + "\n"
	for _, tc := range []struct{ format, in, want string }{
		{"json", good + `{"key":"k"}` + "\n" + good, `line 2: the record has no "value"`},
		{"json", good + `{"valeu":"a"}`, `line 2: the record has no "value"`},
		{"json", "[\n" + good + ",\n7]", "line 4: unexpected number"},
		{"json", "[" + good, "line 1: unexpected EOF"},
		{"json", "[" + good + good + "]", "line 2: expected comma"},
		{"json", `{"value":"a","headers":["h"]}`, "line 1: headers: want"},
		{"json", `{"value":"a","keyBase64":"?"}`, "line 1: keyBase64 is not"},
		{"json", good + `{"value":`, "line 2: unexpected EOF"},
		{"json", good + "\n{\"value\":\"\xe4\"}", "line 3: the text is not UTF-8"},
		{"json", "{\x00}\x00", "line 1: the content is not text, or is UTF-16 without a byte order mark"},
		{"json", `[[]]`, "line 1: unexpected array"},
		{"json", `{"value":"a","valueBase64":"YQ=="}`, "line 1: want value or valueBase64"},
		{"json", `{"value":"a","timestamp":"soon"}`, `line 1: timestamp "soon"`},
		{"json", `{"value":"a","timestamp":1798142000000000}`, "line 1: the timestamp lies in the year"},
		{`%k %v\n`, "a 1\nb\nc 3\n", "line 2: the input does not fit"},
		{`%k %v\n`, "a 1\n\nc 3\n", "line 2: the input does not fit"},
		{`%V{byte}%v`, "\x01a\x05b", "record 2: the input does not fit"},
		{"value", "\xff\xfea\x00\n\x00b", "line 2: the input begins as UTF-16"},
	} {
		_, err := parseInput(t, produceFlags{format: tc.format}, tc.in)
		require.ErrorContains(t, err, tc.want)
	}
}

func TestInputThatFails(t *testing.T) {
	all := func(*kgo.Record) {}
	eachLine := func(ctx context.Context, in io.Reader, send func(*kgo.Record)) error {
		return lineSource(&lineReader{in: in}, "").each(ctx, func(*kgo.Record) error { return nil }, send)
	}
	require.ErrorContains(t, eachLine(t.Context(), iotest.ErrReader(errors.New("disk on fire")), all), "input: disk on fire")
	long := io.MultiReader(strings.NewReader("x\n"), bytes.NewReader(make([]byte, maxLine+1)))
	require.ErrorContains(t, eachLine(t.Context(), long, all), "line 2: the record is longer than 64 MiB")

	ctx, cancel := context.WithCancel(t.Context())
	in, feed := io.Pipe()
	t.Cleanup(func() { _ = feed.Close() })
	go func() { _, _ = feed.Write([]byte("a\n")) }()
	require.ErrorIs(t, eachLine(ctx, in, func(*kgo.Record) { cancel() }), context.Canceled, "an ended command does not wait for input")
}

func TestOutputOfKcatIsInput(t *testing.T) {
	for _, headers := range []string{`["h","1","h",null]`, `{"h":"1","h":null}`, `[{"key":"h","value":"1"},{"key":"h"}]`} {
		line := `{"topic":"t","partition":2,"offset":5,"tstype":"create","ts":1700000000000,"broker":1,"headers":` + headers +
			`,"key":"k","payload":"v","extra":1}` + "\n"
		var ignored []string
		source := jsonSource(strings.NewReader(line+line), func(field string) { ignored = append(ignored, field) })
		for range 2 {
			var rec kgo.Record
			require.NoError(t, source.read(&rec))
			require.Equal(t, kgo.Record{
				Partition: 2, Offset: readElsewhere, Timestamp: time.UnixMilli(1700000000000), Key: []byte("k"), Value: []byte("v"),
				Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("1")}, {Key: "h"}},
			}, rec)
		}
		require.Equal(t, []string{"extra"}, ignored)
	}
}
