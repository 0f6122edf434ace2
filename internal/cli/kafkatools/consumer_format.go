package kafkatools

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/recordschema"
)

// formatter appends the text of a record, or of one of its fields.
type formatter func(dst []byte, r *kgo.Record) ([]byte, error)

// deserializer appends the text of a key, a value or a header's value.
type deserializer func(dst, data []byte) ([]byte, error)

func newFormatter(s *session) (format formatter, err error) {
	p, err := s.readSettings("formatter-config", "formatter-property")
	if err != nil {
		return nil, err
	}
	for _, name := range s.among("key-deserializer", "value-deserializer") {
		p[strings.Replace(name, "-", ".", 1)] = s.value(name)
	}
	switch class := kafkaClass(s.value("formatter")); class {
	case "", "DefaultMessageFormatter":
		format, err = defaultFormatter(p)
	case "NoOpMessageFormatter":
		format = func(dst []byte, _ *kgo.Record) ([]byte, error) { return dst, nil }
	default:
		internal, ok := internalFormatters[class]
		if !ok {
			return nil, usagef("--formatter %s is not supported: %s", s.value("formatter"), noJavaClasses)
		}
		format = internal.format
	}
	return format, cmp.Or(err, s.checkLeftovers(p))
}

func defaultFormatter(p settings) (formatter, error) {
	null := p.take("null.literal", "null")
	key, badKey := takeDeserializer(p, "key.deserializer", null)
	value, badValue := takeDeserializer(p, "value.deserializer", null)
	header, badHeader := takeDeserializer(p, "headers.deserializer", null)
	var fields []formatter
	add := func(name string, f formatter) {
		if p.takeBool("print."+name, name == "value") {
			fields = append(fields, f)
		}
	}
	add("timestamp", formatTimestamp)
	add("partition", numberField("Partition:", func(r *kgo.Record) int64 { return int64(r.Partition) }))
	add("offset", numberField("Offset:", func(r *kgo.Record) int64 { return r.Offset }))
	add("delivery", numberField("Delivery:", func(*kgo.Record) int64 { return -1 })) // only share groups count deliveries
	add("epoch", numberField("Epoch:", func(*kgo.Record) int64 { return -1 }))       // Kafka's tool prints none either
	add("headers", headersField(p.take("headers.separator", ","), header))
	add("key", func(dst []byte, r *kgo.Record) ([]byte, error) { return key(dst, r.Key) })
	add("value", func(dst []byte, r *kgo.Record) ([]byte, error) { return value(dst, r.Value) })
	between, end := p.take("key.separator", "\t"), p.take("line.separator", "\n")
	endings := append(slices.Repeat([]string{between}, max(0, len(fields)-1)), end)
	return func(dst []byte, r *kgo.Record) (_ []byte, err error) {
		for i := 0; i < len(fields) && err == nil; i++ {
			dst, err = fields[i](dst, r)
			dst = append(dst, endings[i]...)
		}
		return dst, err
	}, cmp.Or(badKey, badValue, badHeader)
}

func formatTimestamp(dst []byte, r *kgo.Record) ([]byte, error) {
	label := "CreateTime:"
	if r.Attrs.TimestampType() != 0 {
		label = "LogAppendTime:"
	}
	return strconv.AppendInt(append(dst, label...), r.Timestamp.UnixMilli(), 10), nil
}

func numberField(label string, get func(*kgo.Record) int64) formatter {
	return func(dst []byte, r *kgo.Record) ([]byte, error) {
		if dst = append(dst, label...); get(r) < 0 {
			return append(dst, "NOT_PRESENT"...), nil
		}
		return strconv.AppendInt(dst, get(r), 10), nil
	}
}

func headersField(separator string, value deserializer) formatter {
	return func(dst []byte, r *kgo.Record) (_ []byte, err error) {
		if len(r.Headers) == 0 {
			return append(dst, "NO_HEADERS"...), nil
		}
		for i := 0; i < len(r.Headers) && err == nil; i++ {
			if i > 0 {
				dst = append(dst, separator...)
			}
			dst = append(dst, r.Headers[i].Key...)
			dst, err = value(append(dst, ':'), r.Headers[i].Value)
		}
		return dst, err
	}
}

// deserializers holds Kafka's classes by their simple names. Those of size 0 print the bytes as they are. The others get a
// big-endian number of that many bytes.
var deserializers = map[string]struct {
	size int
	text func(bits uint64) string
}{
	"StringDeserializer": {}, "ByteArrayDeserializer": {}, "UUIDDeserializer": {},
	"BooleanDeserializer": {1, func(n uint64) string { return strconv.FormatBool(n != 0) }},
	"ShortDeserializer":   {2, func(n uint64) string { return fmt.Sprint(int16(n)) }},
	"IntegerDeserializer": {4, func(n uint64) string { return fmt.Sprint(int32(n)) }},
	"LongDeserializer":    {8, func(n uint64) string { return fmt.Sprint(int64(n)) }},
	"FloatDeserializer":   {4, func(n uint64) string { return recordschema.JavaFloat(float64(math.Float32frombits(uint32(n))), 32) }},
	"DoubleDeserializer":  {8, func(n uint64) string { return recordschema.JavaFloat(math.Float64frombits(n), 64) }},
}

func takeDeserializer(p settings, key, null string) (deserializer, error) {
	class := kafkaClass(p.take(key, "StringDeserializer"))
	d, ok := deserializers[class]
	if !ok {
		return nil, invalidSetting(key, class, noJavaClasses+"; it has Kafka's "+strings.Join(lists.SortedKeys(deserializers), ", "))
	}
	return func(dst, data []byte) ([]byte, error) {
		switch {
		case data == nil:
			return append(dst, null...), nil
		case d.size == 0:
			return append(dst, data...), nil
		case len(data) != d.size:
			return dst, throw(kafkaErrors+"SerializationException", "Size of data received by %s is not %d", class, d.size)
		}
		var padded [8]byte
		copy(padded[8-d.size:], data)
		return append(dst, d.text(binary.BigEndian.Uint64(padded[:]))...), nil
	}, nil
}

// internalFormatter prints some types of records of an internal topic as JSON, and nothing for the others.
type internalFormatter struct {
	topic string
	types []int16
}

// internalFormatters holds Kafka's classes by their simple names.
var internalFormatters = map[string]internalFormatter{
	"OffsetsMessageFormatter":         {model.GroupMetadataTopic, []int16{0, 1}},
	"GroupMetadataMessageFormatter":   {model.GroupMetadataTopic, []int16{2}},
	"ConsumerGroupMessageFormatter":   {model.GroupMetadataTopic, []int16{3, 4, 5, 6, 7, 8, 16}},
	"ShareGroupMessageFormatter":      {model.GroupMetadataTopic, []int16{10, 11, 12, 13, 14, 15}},
	"StreamsGroupMessageFormatter":    {model.GroupMetadataTopic, []int16{17, 19, 20, 21, 22, 23}},
	"TransactionLogMessageFormatter":  {model.TransactionStateTopic, []int16{0}},
	"ShareGroupStateMessageFormatter": {model.ShareGroupStateTopic, []int16{0, 1}},
}

// format adds no line end, like Kafka's formatters.
func (f internalFormatter) format(dst []byte, r *kgo.Record) ([]byte, error) {
	if len(r.Key) < 2 || !slices.Contains(f.types, int16(binary.BigEndian.Uint16(r.Key))) {
		return dst, nil
	}
	decoded, err := decodeInternal(f.topic, r.Key, r.Value)
	if err != nil {
		return dst, throw(runtimeException, "Could not read record at offset %d due to: %v", r.Offset, err)
	}
	dst = fmt.Appendf(dst, `{"key":{"type":%d,"data":%s},"value":`, decoded.Type, decoded.Key)
	if decoded.Value == nil {
		return append(dst, "null}"...), nil
	}
	return fmt.Appendf(dst, `{"version":%d,"data":%s}}`, decoded.Version, decoded.Value), nil
}
