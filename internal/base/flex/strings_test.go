package flex

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStringsOfAnyLengthAreReadBack(t *testing.T) {
	type value struct {
		plain          string
		nullable, null *string
		next           int32
	}
	layout := func(v *value) func(*Codec) {
		return func(c *Codec) {
			c.String(&v.plain)
			c.NullableString(&v.nullable)
			c.NullableString(&v.null)
			c.Int32(&v.next)
		}
	}
	for _, size := range []int{0, 1<<15 - 1, 1 << 15, 1 << 17} {
		text := strings.Repeat("x", size)
		written, read := value{plain: text, nullable: &text, next: 7}, value{}
		require.NoError(t, Read(Append(nil, layout(&written)), layout(&read)), size)
		require.Equal(t, written, read)
	}
}
