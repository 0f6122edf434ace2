package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

const avroPairs = 5000

// avroPair is two generated schemas. The exported fields are the answer of ../clients/java/AvroJudge.java.
type avroPair struct {
	texts          string
	reader, writer *format.Schema
	mistake        error

	Invalid    string
	Compatible bool
	// Text is the writer's. Record and Document are one of its values in both encodings, if there is one.
	Text             string
	Record, Document []byte
}

func avroLibs(ctx context.Context, c client, _ io.Writer) (string, error) {
	return kafka.InstallAvro(ctx, c.With["version"])
}

func parseAvro(text string) (*format.Schema, error) {
	schema, err := format.ParseWithin(nil, format.Source{Text: text}, nil)
	if err != nil {
		return nil, err
	}
	return schema, schema.Validate()
}

func judgeAvroPairs(ctx context.Context, j *job) ([]avroPair, error) {
	libs, err := avroLibs(ctx, j.client, j.log)
	if err != nil {
		return nil, err
	}
	java, _, err := compiledJavaWith(ctx, j, "AvroJudge", libs)
	if err != nil {
		return nil, err
	}
	pairs := make([]avroPair, avroPairs)
	var input bytes.Buffer
	for i := range uint64(avroPairs) {
		reader, _ := avroGenerator{i, i % 2}.record("")
		writer, _ := avroGenerator{i, 1 - i%2}.record("")
		p := &pairs[i]
		p.texts = reader + "\t" + writer + "\n"
		input.WriteString(p.texts)
		if p.reader, p.mistake = parseAvro(reader); p.mistake == nil {
			p.writer, p.mistake = parseAvro(writer)
		}
	}
	java.Stdin, java.Stderr = &input, j.log
	out, err := java.Output()
	rulings := json.NewDecoder(bytes.NewReader(out))
	for i := 0; i < len(pairs) && err == nil; i++ {
		err = rulings.Decode(&pairs[i])
	}
	return pairs, err
}

// runAvroJudge compares the registry's Avro package with Apache Avro for Java. Setting: version.
func runAvroJudge(ctx context.Context, j *job) ([]result, error) {
	pairs, err := judgeAvroPairs(ctx, j)
	if err != nil {
		return nil, err
	}
	// among fails also if the generator makes too few pairs of a kind.
	among := func(name string, applies func(avroPair) bool, compare func(avroPair) error) check {
		return check{name, func(context.Context) (first error) {
			count := 0
			for _, p := range pairs {
				if !applies(p) {
					continue
				}
				count++
				if err := compare(p); err != nil {
					err = fmt.Errorf("%w; the reader and the writer: %s", err, p.texts)
					fmt.Fprint(j.log, name, ": ", err)
					first = cmp.Or(first, err)
				}
			}
			fmt.Fprintf(j.log, "%s: %d pairs\n", name, count)
			if count < avroPairs/5 {
				return fmt.Errorf("only %d pairs are of this kind", count)
			}
			return first
		}}
	}
	return runChecks(ctx, j, []check{
		among("validity", func(avroPair) bool { return true }, avroPair.compareValidity),
		among("compatible pairs", func(p avroPair) bool { return p.valid() && p.Compatible }, avroPair.compareVerdict),
		among("incompatible pairs", func(p avroPair) bool { return p.valid() && !p.Compatible }, avroPair.compareVerdict),
		among("stored texts", avroPair.valid, avroPair.compareText),
		among("records", func(p avroPair) bool { return p.valid() && p.Document != nil }, avroPair.compareRecord),
	}), nil
}

func (p avroPair) valid() bool { return p.Invalid == "" && p.mistake == nil }

func (p avroPair) compareValidity() error {
	if (p.Invalid == "") != (p.mistake == nil) {
		return fmt.Errorf("the mistake is %q for Java, and %q for kbroker", p.Invalid, fmt.Sprint(p.mistake))
	}
	return nil
}

func (p avroPair) compareVerdict() error {
	if reasons := format.Check(p.reader, p.writer); p.Compatible != (len(reasons) == 0) {
		return fmt.Errorf("kbroker gives the reasons [%s]", strings.Join(reasons, "; "))
	}
	return nil
}

// compareText matters because a GUID is a hash of the text.
func (p avroPair) compareText() error {
	if text := p.writer.Text(false); text != p.Text {
		return fmt.Errorf("kbroker prints %s, and Java %s", text, p.Text)
	}
	return nil
}

// compareRecord decodes Java's record, and then what kbroker encodes from Java's JSON.
func (p avroPair) compareRecord() error {
	encoded, err := p.writer.Encode(p.Document, nil)
	if err != nil {
		return err
	}
	for _, record := range [][]byte{p.Record, encoded} {
		var got, want any
		decoded, err := p.writer.Decode(record, nil)
		if err := cmp.Or(err, json.Unmarshal(decoded, &got), json.Unmarshal(p.Document, &want)); err != nil {
			return err
		}
		if !sameAvroValue(got, want) {
			return fmt.Errorf("kbroker decodes %s, and Java %s", decoded, p.Document)
		}
	}
	return nil
}

// sameAvroValue allows for Java printing a float with the digits of a double.
func sameAvroValue(got, java any) bool {
	switch got := got.(type) {
	case map[string]any:
		java, ok := java.(map[string]any)
		return ok && maps.EqualFunc(got, java, sameAvroValue)
	case []any:
		java, ok := java.([]any)
		return ok && slices.EqualFunc(got, java, sameAvroValue)
	case float64:
		return got == java || float64(float32(got)) == java
	}
	return got == java
}
