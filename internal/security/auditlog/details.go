package auditlog

import (
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"unicode/utf8"
)

// Details holds the content of an action. Its values must be encodable as JSON, and none may be a secret.
type Details map[string]any

// encode returns the details as JSON. If that is longer than limit, it returns an object with the beginning of that text.
func (d Details) encode(limit int) []byte {
	encoded := marshal((&excerpt{room: limit}).of(d))
	if len(encoded) > limit {
		return marshal(Details{"truncated": clip(string(encoded), limit)})
	}
	return encoded
}

// excerpt copies details until they have more bytes than a line can hold. A request can bring tens of megabytes of text, and
// JSON makes control characters six times as long, so the rest must not reach the encoder (auditlog.AU1). The copy is made in the
// encoder's order, and thus begins as the whole would.
type excerpt struct {
	// room is negative once the copy is sure to be too long.
	room int
}

// of cuts texts, lists and maps of any type. Structs stay whole, so none may hold a client's text.
func (e *excerpt) of(value any) any {
	switch v := value.(type) {
	case Details: // One request can cause thousands of lines, and reflection would double the memory that each needs.
		e.room--
		return e.ofDetails(v)
	case json.RawMessage:
		return e.ofJSON(v)
	case json.Marshaler, encoding.TextMarshaler, []byte:
		return value
	}
	e.room-- // Every value takes a byte at least.
	switch v := reflect.Indirect(reflect.ValueOf(value)); {
	case v.Kind() == reflect.String:
		return e.ofText(v.String())
	case v.Kind() == reflect.Slice && !v.IsNil():
		return e.ofList(v)
	case v.Kind() == reflect.Map && !v.IsNil():
		return e.ofDetails(asDetails(v))
	}
	return value
}

// bytesToKeep is a little more than the room, so that a character which is cut in two lies beyond the limit.
func (e *excerpt) bytesToKeep() int { return max(e.room, 0) + utf8.UTFMax }

func (e *excerpt) ofText(text string) string {
	text = text[:min(len(text), e.bytesToKeep())]
	e.room -= len(text)
	return text
}

// ofJSON turns JSON that is too long into a text, because a part of it would not be valid.
func (e *excerpt) ofJSON(raw json.RawMessage) any {
	if len(raw) > e.room {
		return e.ofText(string(raw[:min(len(raw), e.bytesToKeep())]))
	}
	e.room -= len(raw)
	return raw
}

func (e *excerpt) ofList(list reflect.Value) []any {
	copied := []any{}
	for i := 0; i < list.Len() && e.room >= 0; i++ {
		copied = append(copied, e.of(list.Index(i).Interface()))
	}
	return copied
}

func (e *excerpt) ofDetails(d Details) Details {
	if d == nil {
		return nil
	}
	names := slices.AppendSeq(make([]string, 0, len(d)), maps.Keys(d))
	slices.Sort(names)
	copied := Details{}
	for _, name := range names {
		if e.room < 0 {
			break
		}
		shown := e.ofText(name)
		copied[shown] = e.of(d[name])
	}
	return copied
}

// asDetails converts a map of any type.
func asDetails(m reflect.Value) Details {
	d := make(Details, m.Len())
	for key, value := range m.Seq2() {
		name := key.String()
		if key.Kind() != reflect.String {
			name = fmt.Sprint(key)
		}
		d[name] = value.Interface()
	}
	return d
}
