package kraft

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/kbroker/kbroker/internal/base/flex"
)

var (
	// ErrUnknown marks a type, version, tag or value that only a newer Apache Kafka writes (kraft.K2).
	ErrUnknown = errors.New("unknown to this version of kbroker")
	// ErrMalformed marks bytes that are damaged or incomplete.
	ErrMalformed = errors.New("malformed KRaft metadata")
)

// encode appends v, which must be addressable.
func (s *schema) encode(dst []byte, v reflect.Value, version int16) []byte {
	return flex.Append(dst, func(c *flex.Codec) { s.code(c, v, version) })
}

// decodeAll fills the zero value v from all that is left of the input.
func (s *schema) decodeAll(c *flex.Codec, v reflect.Value, version int16) {
	s.code(c, v, version)
	if c.Left() > 0 {
		c.Fail(fmt.Errorf("%d bytes follow %s: %w", c.Left(), s.name, ErrMalformed))
	}
}

// addressOf returns the address of a value whose underlying type is T.
func addressOf[T any](v reflect.Value) *T { return (*T)(v.Addr().UnsafePointer()) }

// code is the layout of v.
func (s *schema) code(c *flex.Codec, v reflect.Value, version int16) {
	switch v.Kind() {
	case reflect.Bool:
		c.Bool(addressOf[bool](v))
	case reflect.Int8:
		c.Int8(addressOf[int8](v))
	case reflect.Int16:
		c.Int16(addressOf[int16](v))
	case reflect.Uint16:
		c.Uint16(addressOf[uint16](v))
	case reflect.Int32:
		c.Int32(addressOf[int32](v))
	case reflect.Int64:
		c.Int64(addressOf[int64](v))
	case reflect.Float64:
		c.Float64(addressOf[float64](v))
	case reflect.String:
		c.String(addressOf[string](v))
	case reflect.Pointer:
		c.NullableString(v.Addr().Interface().(**string))
	case reflect.Array:
		c.Raw(v.Bytes())
	case reflect.Slice:
		s.codeSlice(c, v, version)
	default:
		s.codeStruct(c, v, version)
	}
	if c.Short() {
		c.Fail(fmt.Errorf("%s is cut short: %w", s.name, ErrMalformed))
	}
}

// codeSlice leaves an empty slice nil, unless nil would mean null.
func (s *schema) codeSlice(c *flex.Codec, v reflect.Value, version int16) {
	n := v.Len()
	if s.nullable && v.IsNil() {
		n = -1
	}
	n = c.Length(n)
	switch {
	case n == -1 && s.nullable, n == 0 && !s.nullable:
		return
	case !c.Reading():
	case n < 0 || n > c.Left():
		c.Fail(fmt.Errorf("%s has %d elements in %d bytes: %w", s.name, n, c.Left(), ErrMalformed))
		return
	default:
		v.Set(reflect.MakeSlice(v.Type(), n, n))
	}
	if v.Type().Elem().Kind() == reflect.Uint8 {
		c.Raw(v.Bytes())
		return
	}
	for i := 0; i < n && c.OK(); i++ {
		s.code(c, v.Index(i), version)
	}
}

func (s *schema) codeStruct(c *flex.Codec, v reflect.Value, version int16) {
	for _, f := range s.fields {
		if f.since <= version && c.OK() {
			f.code(c, v.Field(f.index), version)
		}
	}
	if c.Reading() {
		s.readTags(c, v, version)
		return
	}
	count := c.BeginTags()
	for _, f := range s.tagged {
		if value := v.Field(f.index); f.since <= version && !f.isDefault(value) {
			c.WriteTag(count, f.tag, func(c *flex.Codec) { f.code(c, value, version) })
		}
	}
}

func (s *schema) readTags(c *flex.Codec, v reflect.Value, version int16) {
	for _, f := range s.tagged {
		if f.fallback != 0 {
			v.Field(f.index).SetInt(f.fallback)
		}
	}
	c.ReadTags(func(tag uint32, body *flex.Codec) {
		i := slices.IndexFunc(s.tagged, func(f *schema) bool { return f.tag == tag && f.since <= version })
		if i < 0 {
			body.Fail(fmt.Errorf("tag %d of %s is %w", tag, s.name, ErrUnknown))
			return
		}
		s.tagged[i].decodeAll(body, v.Field(s.tagged[i].index), version)
	})
}
