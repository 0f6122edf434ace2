package flex

import "github.com/twmb/franz-go/pkg/kbin"

// AppendString appends a compact string of any length. kbin appends nothing for more than 32,767 bytes, which would shift all
// later fields. Messages between nodes can have longer strings, and so can the state that an earlier release has stored.
func AppendString(dst []byte, s string) []byte {
	return append(kbin.AppendCompactArrayLen(dst, len(s)), s...)
}

// AppendNullableString is AppendString for a string that may be null.
func AppendNullableString(dst []byte, s *string) []byte {
	if s == nil {
		return append(dst, 0)
	}
	return AppendString(dst, *s)
}
