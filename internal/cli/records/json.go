package records

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/recordjson"
	"github.com/kbroker/kbroker/internal/cli/command"
)

const jsonInputForm = `want objects such as {"key":"k","value":"v","headers":[{"key":"h","value":"1"}]}`

// jsonSource reads a sequence of objects or of arrays of them, which may span lines. warn is told of unknown fields.
// encoded names the parts that will be encoded with a schema.
func jsonSource(in io.Reader, warn func(field string), encoded ...string) recordSource {
	lines := &lineReader{in: in, json: true}
	capped := &cappedReader{in: &jsonFeed{lines: lines}}
	objects := jsonObjects{decoder: json.NewDecoder(capped)}
	warned := map[string]bool{}
	return recordSource{locate: lines.locate, read: func(rec *kgo.Record) error {
		capped.used = 0
		fields, err := objects.next()
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			err = errors.New("unexpected " + wrong.Value)
		}
		switch {
		case errors.Is(err, io.EOF):
			return err
		case err != nil:
			return fmt.Errorf("%w; %s", err, jsonInputForm)
		}
		for _, part := range encoded {
			fields.keepDocument(part)
		}
		if err := fields.fill(rec); err != nil {
			return err
		}
		for name := range fields {
			if !warned[name] && len(warned) < maxWarnedFields {
				warned[name] = true
				warn(name)
			}
		}
		return nil
	}}
}

// maxWarnedFields bounds the warnings about unknown fields.
const maxWarnedFields = 10

// jsonObjects reads objects one at a time, also from an array, so that its length does not matter.
type jsonObjects struct {
	decoder *json.Decoder
	inArray bool
}

func (o *jsonObjects) next() (fields jsonFields, err error) {
	for o.atBracket() {
		if _, err = o.decoder.Token(); err != nil {
			break
		}
		o.inArray = !o.inArray
	}
	if err == nil {
		err = o.decoder.Decode(&fields)
	}
	if o.inArray && errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return fields.lowerCase(), err
}

// atBracket reports whether an array begins next, or the present one has no further element.
func (o *jsonObjects) atBracket() bool {
	more := o.decoder.More()
	if o.inArray || !more {
		return o.inArray && !more
	}
	var next [1]byte
	_, _ = o.decoder.Buffered().Read(next[:]) // More has skipped the blanks, and has seen this byte
	return next[0] == '['
}

// jsonFields holds the fields of an object that have not been taken yet. Raw values tell null from absent, and admit any JSON
// as a key or value.
type jsonFields map[string]json.RawMessage

func (f jsonFields) lowerCase() jsonFields {
	lower := make(jsonFields, len(f))
	for name, value := range f {
		lower[strings.ToLower(name)] = value
	}
	return lower
}

func (f jsonFields) take(name string) json.RawMessage {
	value := f[name]
	delete(f, name)
	return value
}

// keepDocument takes the field with which consume --decode marks a decoded key or value. A string keeps its quotes then, because
// its content must not be read as JSON.
func (f jsonFields) keepDocument(part string) {
	var decoding recordjson.Decoding
	if json.Unmarshal(f.take(part+"schema"), &decoding) == nil && decoding.Error == "" && bytes.HasPrefix(f[part], []byte(`"`)) {
		f[part], _ = json.Marshal(string(f[part])) // a string cannot fail
	}
}

// takeBytes takes a field and its twin in Base64.
func (f jsonFields) takeBytes(name string) ([]byte, error) {
	var binary []byte
	if raw := f.take(name + "base64"); raw != nil && json.Unmarshal(raw, &binary) != nil {
		return nil, fmt.Errorf("%sBase64 is not a string in Base64", name)
	}
	return jsonBytes(name, f.take(name), binary)
}

// readElsewhere is the Offset of a record whose input says at which offset it was read. Its partition is that of the other topic.
const readElsewhere = -1

// fill takes the fields of a recordjson.Record or of kcat -J, and leaves the unknown ones.
func (f jsonFields) fill(rec *kgo.Record) (err error) {
	if f["value"] == nil && f["payload"] != nil { // kcat's name
		f["value"] = f.take("payload")
	}
	if f["timestamp"] == nil && string(f["ts"]) != "-1" {
		f["timestamp"] = f.take("ts")
	}
	if f["offset"] != nil {
		rec.Offset = readElsewhere
	}
	for _, ignored := range []string{"topic", "offset", "tstype", "ts", "broker"} {
		delete(f, ignored)
	}
	if f["value"] == nil && (f["valuebase64"] == nil || string(f["valuebase64"]) == "null") { // a forgotten value must not delete the key
		return errors.New(`the record has no "value"; a tombstone has "value":null`)
	}
	if raw := f.take("partition"); raw != nil && json.Unmarshal(raw, &rec.Partition) != nil {
		return fmt.Errorf("partition %.40s: want a number", raw)
	}
	if rec.Key, err = f.takeBytes("key"); err != nil {
		return err
	}
	if rec.Value, err = f.takeBytes("value"); err != nil {
		return err
	}
	if rec.Headers, err = jsonHeaders(f.take("headers")); err != nil {
		return err
	}
	rec.Timestamp, err = jsonTime(f.take("timestamp"))
	return err
}

// jsonHeaders reads [{"key":"h","value":"1"}], and the forms of kcat: ["h","1"] and {"h":"1"}.
func jsonHeaders(raw json.RawMessage) (headers []kgo.RecordHeader, err error) {
	if raw == nil || string(raw) == "null" {
		return nil, nil
	}
	malformed := errors.New(`headers: want [{"key":"h","value":"1"}], ["h","1"] or {"h":"1"}`)
	items := json.NewDecoder(bytes.NewReader(raw))
	if open, _ := items.Token(); open != json.Delim('[') && open != json.Delim('{') {
		return nil, malformed
	}
	for items.More() {
		var h kgo.RecordHeader
		fields, ok := nextHeader(items, raw[0] == '{')
		if !ok || json.Unmarshal(fields["key"], &h.Key) != nil {
			return nil, malformed
		}
		if h.Value, err = fields.takeBytes("value"); err != nil {
			return nil, fmt.Errorf("header %q: %w", h.Key, err)
		}
		headers = append(headers, h)
	}
	return headers, nil
}

// nextHeader reads a header as an object, or as a name that is followed by a value.
func nextHeader(items *json.Decoder, inObject bool) (fields jsonFields, ok bool) {
	var name, value json.RawMessage
	if inObject {
		token, _ := items.Token() // the decoder of the record has checked the syntax
		name, _ = json.Marshal(token)
	} else if items.Decode(&name) != nil {
		return nil, false
	}
	if name[0] == '{' {
		ok = json.Unmarshal(name, &fields) == nil
		return fields.lowerCase(), ok
	}
	ok = items.Decode(&value) == nil
	return jsonFields{"key": name, "value": value}, ok
}

// jsonFeed gives the decoder at most one line per read, so the current line is the one that an error is about.
type jsonFeed struct {
	lines *lineReader
	rest  bytes.Buffer
	err   error // stays, because the decoder drops an error that it meets while it looks ahead
}

func (f *jsonFeed) Read(p []byte) (int, error) {
	if f.err != nil {
		return 0, f.err
	}
	if f.rest.Len() == 0 {
		var line []byte
		line, f.err = f.lines.next()
		if !utf8.Valid(line) { // the decoder would replace the bytes silently
			f.err = errors.New("the text is not UTF-8 (other bytes belong in keyBase64 and valueBase64; " +
				"to move binary records between topics, use kbroker copy)")
		}
		if f.err != nil {
			return 0, f.err
		}
		f.rest.Write(line)
		f.rest.WriteByte('\n')
	}
	return f.rest.Read(p)
}

func jsonBytes(field string, raw json.RawMessage, binary []byte) ([]byte, error) {
	switch {
	case raw == nil || string(raw) == "null":
		return binary, nil
	case binary != nil:
		return nil, fmt.Errorf("want %s or %[1]sBase64, not both", field)
	case raw[0] == '"':
		var text string
		err := json.Unmarshal(raw, &text)
		return []byte(text), err
	}
	var compact bytes.Buffer
	err := json.Compact(&compact, raw)
	return compact.Bytes(), err
}

// jsonTime returns the zero time, which the client replaces with the present, for a missing timestamp.
func jsonTime(raw json.RawMessage) (time.Time, error) {
	if raw == nil || string(raw) == "null" {
		return time.Time{}, nil
	}
	at, err := command.ParseTime(strings.Trim(string(raw), `"`))
	if millis, invalid := strconv.ParseInt(string(raw), 10, 64); invalid == nil {
		at, err = time.UnixMilli(millis), nil
	}
	if err != nil {
		return at, fmt.Errorf("timestamp %.40s: want a time such as \"2026-01-31T12:00:00Z\", or milliseconds since 1970", raw)
	}
	return at, nil
}
