package coordinator

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// ErrRecord marks a record of a known type that cannot be read.
var ErrRecord = errors.New("unreadable group record")

// CheckKey returns an error unless a key consists of its type, so many strings and fixedBytes further bytes. A string that was too
// long for its length field fails, although a decoder might read a part of it.
func CheckKey(key []byte, strings, fixedBytes int) error {
	r := kbin.Reader{Src: key}
	r.Int16()
	for range strings {
		r.Span(int(r.Int16()))
	}
	if !r.Ok() || len(r.Src) != fixedBytes {
		return fmt.Errorf("%w: the lengths in a key of %d bytes do not add up", ErrRecord, len(key))
	}
	return nil
}

// ReadValue checks the version in the first two bytes of a record value, then passes the whole value to read. Errors wrap
// ErrRecord.
func ReadValue(b []byte, newest int16, read func([]byte) error) error {
	if len(b) < 2 {
		return fmt.Errorf("%w: %d bytes", ErrRecord, len(b))
	}
	if v := int16(binary.BigEndian.Uint16(b)); v < 0 || v > newest {
		return fmt.Errorf("%w: version %d, the newest known is %d", ErrRecord, v, newest)
	}
	if err := read(b); err != nil {
		return fmt.Errorf("%w: %w", ErrRecord, err)
	}
	return nil
}

// flexibleVersion is the only version of the values in the flexible encoding. Kafka adds fields as tags.
const flexibleVersion = 0

// EncodeValue returns a record value in the flexible encoding.
func EncodeValue(layout func(*flex.Codec)) []byte {
	return flex.Append(kbin.AppendInt16(make([]byte, 0, 64), flexibleVersion), layout)
}

// DecodeValue is the inverse of EncodeValue. A nil value, a tombstone, reads nothing. Errors wrap ErrRecord.
func DecodeValue(value []byte, layout func(*flex.Codec)) error {
	if value == nil {
		return nil
	}
	return ReadValue(value, flexibleVersion, func(b []byte) error { return flex.Read(b[2:], layout) })
}
