package clientmetrics

import (
	"iter"
	"math"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
)

// The numbers of the fields that are read, from opentelemetry/proto/metrics/v1 and common/v1. Generated types would decode
// the whole payload first, into many times its size for a hostile one.
const (
	dataResourceMetrics                              protowire.Number = 1
	resourceMetricsResource, resourceMetricsScopes   protowire.Number = 1, 2
	resourceAttributes                               protowire.Number = 1
	scopeMetrics                                     protowire.Number = 2
	metricName, metricGauge, metricSum               protowire.Number = 1, 5, 7
	valuesPoints, valuesTemporality, valuesMonotonic protowire.Number = 1, 2, 3 // a gauge has only the first
	pointDouble, pointInt, pointAttributes           protowire.Number = 4, 6, 7
	attributeKey, attributeValue                     protowire.Number = 1, 2
	valueString, valueBool, valueInt, valueDouble    protowire.Number = 1, 2, 3, 4
)

// temporalityDelta marks a sum that starts over with every push.
const temporalityDelta = 1

// point is one value of a metric.
type point struct {
	metric string
	// counter is set for a sum that only grows.
	counter bool
	// supported is set for a gauge or a cumulative sum that has a value.
	supported bool
	value     float64
	// resource describes the client, and own this point. Each ends after maxLabels+1 attributes.
	resource, own []attribute
}

// attribute has an empty value unless it is a string, a number or a boolean.
type attribute struct{ key, value string }

// field is one field of a protobuf message. Its type decides which of bytes and number is set.
type field struct {
	id     protowire.Number
	kind   protowire.Type
	bytes  []byte
	number uint64
}

// otlpReader walks through a payload. After an error all messages appear to be empty.
type otlpReader struct{ err error }

func (r *otlpReader) fields(message []byte) iter.Seq[field] {
	return func(yield func(field) bool) {
		for rest := message; len(rest) > 0 && r.err == nil; {
			var f field
			var size int
			if f.id, f.kind, size = protowire.ConsumeTag(rest); size >= 0 {
				rest = rest[size:]
				size = f.consumeValue(rest)
			}
			if size < 0 {
				r.err = protowire.ParseError(size)
				return
			}
			rest = rest[size:]
			if !yield(f) {
				return
			}
		}
	}
}

// consumeValue returns the size of the value, or a negative code of protowire.
func (f *field) consumeValue(b []byte) (size int) {
	switch f.kind {
	case protowire.BytesType:
		f.bytes, size = protowire.ConsumeBytes(b)
	case protowire.VarintType:
		f.number, size = protowire.ConsumeVarint(b)
	case protowire.Fixed64Type:
		f.number, size = protowire.ConsumeFixed64(b)
	default:
		size = protowire.ConsumeFieldValue(f.id, f.kind, b)
	}
	return size
}

// repeated iterates over the messages in one field.
func (r *otlpReader) repeated(message []byte, id protowire.Number) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for f := range r.fields(message) {
			if f.id == id && f.kind == protowire.BytesType && !yield(f.bytes) {
				return
			}
		}
	}
}

// single returns a field that occurs once. It is zero if the message lacks it.
func (r *otlpReader) single(message []byte, id protowire.Number) (last field) {
	for f := range r.fields(message) {
		if f.id == id {
			last = f
		}
	}
	return last
}

// readPoints calls visit for each point of an encoded MetricsData. A metric of another type than gauge and sum counts as one
// point that is not supported.
func readPoints(payload []byte, visit func(point)) error {
	var r otlpReader
	for source := range r.repeated(payload, dataResourceMetrics) {
		resource := r.attributes(r.single(source, resourceMetricsResource).bytes, resourceAttributes)
		for scope := range r.repeated(source, resourceMetricsScopes) {
			for metric := range r.repeated(scope, scopeMetrics) {
				r.readMetric(metric, resource, visit)
			}
		}
	}
	return r.err
}

func (r *otlpReader) readMetric(metric []byte, resource []attribute, visit func(point)) {
	common := point{metric: string(r.single(metric, metricName).bytes), resource: resource}
	values, isDelta := r.single(metric, metricGauge).bytes, false
	if sum := r.single(metric, metricSum).bytes; sum != nil {
		values, isDelta = sum, r.single(sum, valuesTemporality).number == temporalityDelta
		common.counter = r.single(sum, valuesMonotonic).number != 0
	}
	if values == nil {
		visit(common)
	}
	for message := range r.repeated(values, valuesPoints) {
		p := common
		p.own = r.attributes(message, pointAttributes)
		for f := range r.fields(message) {
			switch {
			case f.kind != protowire.Fixed64Type:
			case f.id == pointDouble:
				p.value, p.supported = math.Float64frombits(f.number), !isDelta
			case f.id == pointInt:
				p.value, p.supported = float64(int64(f.number)), !isDelta
			}
		}
		visit(p)
	}
}

func (r *otlpReader) attributes(message []byte, id protowire.Number) (list []attribute) {
	for pair := range r.repeated(message, id) {
		a := attribute{key: string(r.single(pair, attributeKey).bytes)}
		for f := range r.fields(r.single(pair, attributeValue).bytes) {
			a.value = f.text()
		}
		list = append(list, a)
		if len(list) > maxLabels {
			break
		}
	}
	return list
}

// text formats the field of an AnyValue.
func (f *field) text() string {
	switch f.id {
	case valueString:
		return string(f.bytes)
	case valueBool:
		return strconv.FormatBool(f.number != 0)
	case valueInt:
		return strconv.FormatInt(int64(f.number), 10)
	case valueDouble:
		return strconv.FormatFloat(math.Float64frombits(f.number), 'g', -1, 64)
	default:
		return ""
	}
}
