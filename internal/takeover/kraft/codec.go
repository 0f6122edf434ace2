package kraft

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
)

var (
	// ErrUnknown marks a type, version, tag or value that only a newer Apache Kafka writes (K2).
	ErrUnknown = errors.New("unknown to this version of kbroker")
	// ErrMalformed marks bytes that are damaged or incomplete.
	ErrMalformed = errors.New("malformed KRaft metadata")
)

// encode appends v, which must be addressable, in Kafka's flexible encoding.
func (s *schema) encode(dst []byte, v reflect.Value, version int16) []byte {
	switch v.Kind() {
	case reflect.Bool:
		return kbin.AppendBool(dst, v.Bool())
	case reflect.Int8:
		return kbin.AppendInt8(dst, int8(v.Int()))
	case reflect.Int16:
		return kbin.AppendInt16(dst, int16(v.Int()))
	case reflect.Uint16:
		return kbin.AppendUint16(dst, uint16(v.Uint()))
	case reflect.Int32:
		return kbin.AppendInt32(dst, int32(v.Int()))
	case reflect.Int64:
		return kbin.AppendInt64(dst, v.Int())
	case reflect.Float64:
		return kbin.AppendFloat64(dst, v.Float())
	case reflect.String:
		return kbin.AppendCompactString(dst, v.String())
	case reflect.Pointer:
		return kbin.AppendCompactNullableString(dst, v.Interface().(*string))
	case reflect.Array:
		return append(dst, v.Bytes()...)
	case reflect.Slice:
		dst = kbin.AppendCompactNullableArrayLen(dst, v.Len(), s.nullable && v.IsNil())
		if isBytes(v) {
			return append(dst, v.Bytes()...)
		}
		for i := range v.Len() {
			dst = s.encode(dst, v.Index(i), version)
		}
		return dst
	default:
		return s.encodeStruct(dst, v, version)
	}
}

func isBytes(slice reflect.Value) bool { return slice.Type().Elem().Kind() == reflect.Uint8 }

func (s *schema) encodeStruct(dst []byte, v reflect.Value, version int16) []byte {
	for _, f := range s.fields {
		if f.since <= version {
			dst = f.encode(dst, v.Field(f.index), version)
		}
	}
	count := len(dst)
	dst = append(dst, 0) // one byte holds the count: no record has 128 tags
	for _, f := range s.tagged {
		if value := v.Field(f.index); f.since <= version && !f.isDefault(value) {
			body := f.encode(nil, value, version)
			dst = append(kbin.AppendUvarint(kbin.AppendUvarint(dst, f.tag), uint32(len(body))), body...)
			dst[count]++
		}
	}
	return dst
}

// decodeAll fills the zero value v from exactly the bytes of src.
func (s *schema) decodeAll(src []byte, v reflect.Value, version int16) error {
	r := kbin.Reader{Src: src}
	err := s.decode(&r, v, version)
	if err == nil && len(r.Src) > 0 {
		return fmt.Errorf("%d bytes follow %s: %w", len(r.Src), s.name, ErrMalformed)
	}
	return err
}

func (s *schema) decode(r *kbin.Reader, v reflect.Value, version int16) (err error) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(r.Bool())
	case reflect.Int8:
		v.SetInt(int64(r.Int8()))
	case reflect.Int16:
		v.SetInt(int64(r.Int16()))
	case reflect.Uint16:
		v.SetUint(uint64(r.Uint16()))
	case reflect.Int32:
		v.SetInt(int64(r.Int32()))
	case reflect.Int64:
		v.SetInt(r.Int64())
	case reflect.Float64:
		v.SetFloat(r.Float64())
	case reflect.String:
		v.SetString(r.CompactString())
	case reflect.Pointer:
		v.Set(reflect.ValueOf(r.CompactNullableString()))
	case reflect.Array:
		copy(v.Bytes(), r.Span(v.Len()))
	case reflect.Slice:
		err = s.decodeSlice(r, v, version)
	default:
		err = s.decodeStruct(r, v, version)
	}
	if !r.Ok() && !errors.Is(err, ErrMalformed) {
		return fmt.Errorf("%s is cut short: %w", s.name, ErrMalformed)
	}
	return err
}

// decodeSlice leaves an empty slice nil, unless nil would mean null.
func (s *schema) decodeSlice(r *kbin.Reader, v reflect.Value, version int16) error {
	n := int(r.Uvarint()) - 1
	switch {
	case n == -1 && s.nullable, n == 0 && !s.nullable:
		return nil
	case n < 0 || n > len(r.Src):
		return fmt.Errorf("%s has %d elements in %d bytes: %w", s.name, n, len(r.Src), ErrMalformed)
	case isBytes(v):
		v.SetBytes(bytes.Clone(r.Span(n)))
		return nil
	}
	v.Set(reflect.MakeSlice(v.Type(), n, n))
	for i := range n {
		if err := s.decode(r, v.Index(i), version); err != nil {
			return err
		}
	}
	return nil
}

func (s *schema) decodeStruct(r *kbin.Reader, v reflect.Value, version int16) error {
	for _, f := range s.fields {
		if f.since > version {
			continue
		}
		if err := f.decode(r, v.Field(f.index), version); err != nil {
			return err
		}
	}
	for _, f := range s.tagged {
		if f.fallback != 0 {
			v.Field(f.index).SetInt(f.fallback)
		}
	}
	for range r.Uvarint() {
		tag := r.Uvarint()
		i := slices.IndexFunc(s.tagged, func(f *schema) bool { return f.tag == tag && f.since <= version })
		if i < 0 {
			return fmt.Errorf("tag %d of %s is %w", tag, s.name, ErrUnknown)
		}
		if err := s.tagged[i].decodeAll(r.Span(int(r.Uvarint())), v.Field(s.tagged[i].index), version); err != nil {
			return err
		}
	}
	return nil
}
