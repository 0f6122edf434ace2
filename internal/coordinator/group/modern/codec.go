package modern

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
)

// valueVersion is the only version of these record values. Kafka adds fields as tags.
const valueVersion = 0

// Codec reads or writes the flexible encoding of Kafka's record values. One function describes a layout for both
// directions, so they cannot differ. Nothing that is read points into the input.
type Codec struct {
	reading, failed bool
	in              kbin.Reader
	out             []byte
}

// Encode returns the record value with the given layout.
func Encode(layout func(*Codec)) []byte {
	c := Codec{out: kbin.AppendInt16(make([]byte, 0, 64), valueVersion)}
	layout(&c)
	return c.out
}

// Decode reads a record value. A nil value, a tombstone, reads nothing. Errors wrap kind.ErrRecord.
func Decode(value []byte, layout func(*Codec)) error {
	if value == nil {
		return nil
	}
	return kind.ReadValue(value, valueVersion, func(b []byte) error {
		c := Codec{reading: true, in: kbin.Reader{Src: b[2:]}}
		if layout(&c); !c.ok() {
			return kbin.ErrNotEnoughData
		}
		return nil
	})
}

func (c *Codec) ok() bool { return !c.failed && c.in.Ok() }

// Reading reports the direction.
func (c *Codec) Reading() bool { return c.reading }

func field[T any](c *Codec, v *T, read func(*kbin.Reader) T, write func([]byte, T) []byte) {
	if c.reading {
		*v = read(&c.in)
	} else {
		c.out = write(c.out, *v)
	}
}

// Int8 codes one field.
func (c *Codec) Int8(v *int8) { field(c, v, (*kbin.Reader).Int8, kbin.AppendInt8) }

// Int16 codes one field.
func (c *Codec) Int16(v *int16) { field(c, v, (*kbin.Reader).Int16, kbin.AppendInt16) }

// Uint16 codes one field.
func (c *Codec) Uint16(v *uint16) { field(c, v, (*kbin.Reader).Uint16, kbin.AppendUint16) }

// Int32 codes one field.
func (c *Codec) Int32(v *int32) { field(c, v, (*kbin.Reader).Int32, kbin.AppendInt32) }

// Int64 codes one field.
func (c *Codec) Int64(v *int64) { field(c, v, (*kbin.Reader).Int64, kbin.AppendInt64) }

// UUID codes one field.
func (c *Codec) UUID(v *model.UUID) { field(c, (*[16]byte)(v), (*kbin.Reader).Uuid, kbin.AppendUuid) }

// String codes one field.
func (c *Codec) String(v *string) {
	field(c, v, (*kbin.Reader).CompactString, kbin.AppendCompactString)
}

// Bytes codes one field.
func (c *Codec) Bytes(v *[]byte) {
	field(c, v, func(r *kbin.Reader) []byte { return bytes.Clone(r.CompactBytes()) }, kbin.AppendCompactBytes)
}

// Nullable codes a nullable string. Null is read as empty, and empty is written as null.
func (c *Codec) Nullable(v *string) {
	p := OrNil(*v)
	field(c, &p, (*kbin.Reader).CompactNullableString, kbin.AppendCompactNullableString)
	*v = Or(p, "")
}

// Array codes a list. Null is read as empty. Memory grows with the input, not with the length that it claims.
func Array[S ~[]T, T any](c *Codec, list *S, element func(*Codec, *T)) {
	if !c.reading {
		c.out = kbin.AppendCompactArrayLen(c.out, len(*list))
		for i := range *list {
			element(c, &(*list)[i])
		}
		return
	}
	*list = nil
	for n := c.in.CompactArrayLen(); n > 0 && c.ok(); n-- {
		*list = append(*list, *new(T))
		element(c, &(*list)[len(*list)-1])
	}
}

// Tag is a tagged field. It is written only if Present is set.
type Tag struct {
	Present bool
	Layout  func(*Codec)
}

// End codes the tagged fields that end a struct. A tag's number is its position. Unknown tags are skipped.
func (c *Codec) End(tags ...Tag) {
	if c.reading {
		for n := c.in.Uvarint(); n > 0 && c.ok(); n-- {
			number := c.in.Uvarint()
			inner := Codec{reading: true, in: kbin.Reader{Src: c.in.Span(int(c.in.Uvarint()))}}
			if number < uint32(len(tags)) {
				tags[number].Layout(&inner)
				c.failed = !inner.ok()
			}
		}
		return
	}
	count := len(c.out)
	c.out = append(c.out, 0)
	for number, tag := range tags {
		if tag.Present {
			var inner Codec
			tag.Layout(&inner)
			c.out[count]++
			c.out = append(kbin.AppendUvarint(append(c.out, byte(number)), uint32(len(inner.out))), inner.out...)
		}
	}
}

// Or returns *p, or otherwise if p is nil.
func Or[T any](p *T, otherwise T) T {
	if p == nil {
		return otherwise
	}
	return *p
}

// OrNil returns nil for the empty string.
func OrNil(s string) *string {
	if s == "" {
		return nil
	}
	return new(s)
}
