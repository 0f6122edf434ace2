package overlong

import (
	"bytes"
	"encoding/binary"
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// Longest returns the longest string that the protocol allows.
func Longest() string { return strings.Repeat("x", math.MaxInt16) }

// Body returns the body of a request in which Longest has one more byte. kmsg refuses to encode that.
func Body(req kmsg.Request) []byte {
	encode := func(s string) []byte {
		if req.IsFlexible() {
			return flex.AppendString(nil, s)
		}
		return append(binary.BigEndian.AppendUint16(nil, uint16(len(s))), s...)
	}
	asTag := func(b []byte) []byte { return append(binary.AppendUvarint(nil, uint64(len(b))), b...) }
	longest, longer := encode(Longest()), encode(Longest()+"x")
	return bytes.Replace(bytes.Replace(req.AppendTo(nil), asTag(longest), asTag(longer), 1), longest, longer, 1)
}
