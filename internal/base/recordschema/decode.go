package recordschema

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kbroker/kbroker/internal/base/model"
)

// Record is a decoded record.
type Record struct {
	// Name is Kafka's name of the type, such as OffsetCommit or TopicRecord.
	Name string
	// Version is that of the value.
	Type, Version int16
	// Key is nil for types that have none, and Value is nil for a tombstone.
	Key, Value json.RawMessage
}

var (
	// ErrUnknown marks a type or version of record that has no layout here. Record.Type is set all the same.
	ErrUnknown = errors.New("unknown type or version of record")
	// ErrMalformed marks bytes that do not fit their layout.
	ErrMalformed = errors.New("malformed record")
)

// Knows reports whether Decode has the layouts of a topic.
func Knows(topic string) bool { return model.IsInternalTopic(topic) }

// Decode reads a record of __consumer_offsets, __transaction_state or __share_group_state.
func Decode(topic string, key, value []byte) (r Record, err error) {
	if len(key) < 2 || value != nil && len(value) < 2 {
		return r, ErrMalformed
	}
	file := strings.TrimPrefix(topic, "__")
	r.Type = int16(binary.BigEndian.Uint16(key))
	r.Name, r.Key, err = decode(layoutID{file, "key", r.Type}, 0, key[2:])
	if err != nil || value == nil {
		return r, err
	}
	r.Version = int16(binary.BigEndian.Uint16(value))
	_, r.Value, err = decode(layoutID{file, "value", r.Type}, r.Version, value[2:])
	return r, err
}

// DecodeMetadata reads the value of a record in Apache Kafka's metadata log or in one of its snapshots.
func DecodeMetadata(value []byte) (r Record, err error) {
	in := kbin.Reader{Src: value}
	frame, recordType, version := in.Uvarint(), in.Uvarint(), in.Uvarint()
	if !in.Ok() || frame != 1 || recordType > math.MaxInt16 || version > math.MaxInt16 {
		return r, ErrMalformed
	}
	r.Type, r.Version = int16(recordType), int16(version)
	r.Name, r.Value, err = decode(layoutID{"cluster_metadata", "value", r.Type}, r.Version, in.Src)
	return r, err
}

// DecodeControl reads the value of a control record of that log. The value begins with its version.
func DecodeControl(controlType int16, value []byte) (r Record, err error) {
	if len(value) < 2 {
		return r, ErrMalformed
	}
	r.Type, r.Version = controlType, int16(binary.BigEndian.Uint16(value))
	r.Name, r.Value, err = decode(layoutID{"control", "value", r.Type}, r.Version, value)
	return r, err
}

// DecodeSubscription reads what a consumer of a classic group has sent when it joined.
func DecodeSubscription(data []byte) (json.RawMessage, error) { return decodeConsumerProtocol(0, data) }

// DecodeAssignment reads what the leader of a classic group has assigned to a consumer.
func DecodeAssignment(data []byte) (json.RawMessage, error) { return decodeConsumerProtocol(1, data) }

func decodeConsumerProtocol(recordType int16, data []byte) (json.RawMessage, error) {
	if len(data) < 2 {
		return nil, ErrMalformed
	}
	_, value, err := decode(layoutID{"consumer_protocol", "value", recordType}, int16(binary.BigEndian.Uint16(data)), data[2:])
	return value, err
}

func decode(id layoutID, version int16, data []byte) (name string, _ json.RawMessage, _ error) {
	layout := layouts()[id]
	if layout == nil || !layout.versions.has(version) {
		return "", nil, ErrUnknown
	}
	d := decoder{version: version, flexible: layout.flexible.has(version)}
	out, ok := d.appendStruct(nil, &kbin.Reader{Src: data}, layout)
	if !ok {
		return layout.name, nil, ErrMalformed
	}
	return layout.name, out, nil
}

// decoder appends JSON. Its methods report whether the input was long enough.
type decoder struct {
	version  int16
	flexible bool
}

// appendStruct writes the fields in the order of the layout, although the tagged ones come last in the input.
func (d decoder) appendStruct(dst []byte, in *kbin.Reader, layout *field) (_ []byte, ok bool) {
	values := make([][]byte, len(layout.fields))
	for i, f := range layout.fields {
		if f.tag < 0 && f.versions.has(d.version) {
			if values[i], ok = d.appendValue(nil, in, f, f.kind); !ok {
				return nil, false
			}
		}
	}
	if d.flexible && !d.readTagged(in, layout, values) {
		return nil, false
	}
	dst = append(dst, '{')
	for i, value := range values {
		if value != nil {
			dst = append(append(append(append(dst, '"'), layout.fields[i].name...), `":`...), value...)
			dst = append(dst, ',')
		}
	}
	return append(bytes.TrimSuffix(dst, []byte(",")), '}'), true
}

// readTagged fills in the values of the tagged fields, and skips unknown tags.
func (d decoder) readTagged(in *kbin.Reader, layout *field, values [][]byte) (ok bool) {
	for count := in.Uvarint(); count > 0 && in.Ok(); count-- {
		tag := int(in.Uvarint())
		content := kbin.Reader{Src: in.Span(int(in.Uvarint()))}
		i := slices.IndexFunc(layout.fields, func(f *field) bool { return f.tag == tag && f.versions.has(d.version) })
		if i < 0 || tag < 0 {
			continue
		}
		if values[i], ok = d.appendValue(nil, &content, layout.fields[i], layout.fields[i].kind); !ok {
			return false
		}
	}
	return in.Ok()
}

func (d decoder) appendValue(dst []byte, in *kbin.Reader, f *field, kind string) ([]byte, bool) {
	if element, isArray := strings.CutPrefix(kind, "[]"); isArray {
		return d.appendArray(dst, in, f, element)
	}
	switch kind {
	case "struct":
		if f.nullable && in.Int8() <= 0 {
			return append(dst, "null"...), in.Ok()
		}
		return d.appendStruct(dst, in, f)
	case "string", "bytes":
		return d.appendText(dst, in, kind)
	case "uuid":
		dst = strconv.AppendQuote(dst, model.UUID(in.Uuid()).String())
	case "bool":
		dst = strconv.AppendBool(dst, in.Bool())
	case "float64":
		dst = appendDouble(dst, in.Float64())
	case "int8":
		dst = strconv.AppendInt(dst, int64(in.Int8()), 10)
	case "int16":
		dst = strconv.AppendInt(dst, int64(in.Int16()), 10)
	case "uint16":
		dst = strconv.AppendInt(dst, int64(in.Uint16()), 10)
	case "int32":
		dst = strconv.AppendInt(dst, int64(in.Int32()), 10)
	case "int64":
		dst = strconv.AppendInt(dst, in.Int64(), 10)
	default:
		panic("recordschema: unknown type " + kind)
	}
	return dst, in.Ok()
}

// length reads the length of a string, of bytes or of an array. It is negative for null.
func (d decoder) length(in *kbin.Reader, kind string) int64 {
	switch {
	case d.flexible:
		return int64(in.Uvarint()) - 1
	case kind == "string":
		return int64(in.Int16())
	}
	return int64(in.Int32())
}

func (d decoder) appendArray(dst []byte, in *kbin.Reader, f *field, element string) (_ []byte, ok bool) {
	n := d.length(in, "array")
	if n < 0 || n > int64(len(in.Src)) { // every element has at least one byte
		return append(dst, "null"...), n < 0 && in.Ok()
	}
	dst = append(dst, '[')
	for range n {
		if dst, ok = d.appendValue(dst, in, f, element); !ok {
			return nil, false
		}
		dst = append(dst, ',')
	}
	return append(bytes.TrimSuffix(dst, []byte(",")), ']'), in.Ok()
}

// appendText writes bytes in Base64.
func (d decoder) appendText(dst []byte, in *kbin.Reader, kind string) ([]byte, bool) {
	n := d.length(in, kind)
	if n < 0 || n > int64(len(in.Src)) {
		return append(dst, "null"...), n < 0 && in.Ok()
	}
	data := in.Span(int(n))
	if kind == "bytes" {
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), data), '"'), in.Ok()
	}
	out := bytes.NewBuffer(dst)
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(string(data)) // a string can always be encoded
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), in.Ok()
}

func appendDouble(dst []byte, f float64) []byte {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return strconv.AppendQuote(dst, JavaFloat(f, 64))
	}
	return append(dst, JavaFloat(f, 64)...)
}

// JavaFloat formats a number of 32 or 64 bits as Java's toString does: 1024.0, but 1.048576E7.
func JavaFloat(f float64, bits int) string {
	switch {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	}
	form := byte('E')
	if f == 0 || math.Abs(f) >= 1e-3 && math.Abs(f) < 1e7 {
		form = 'f'
	}
	digits, exponent, _ := strings.Cut(strconv.FormatFloat(f, form, -1, bits), "E")
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	if power, err := strconv.Atoi(exponent); err == nil {
		digits += "E" + strconv.Itoa(power)
	}
	return digits
}
