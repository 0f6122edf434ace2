package coordinator

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// Values from a Java virtual machine.
func TestJavaHash(t *testing.T) {
	for text, want := range map[string]int32{
		"": 0, "a": 97, "my-group": -1906497762, "console-consumer-12345": 158455506, "grüße": 98768023, "グループ": 383750870,
		"😀 surrogates": 554189688, "polygenelubricants": math.MinInt32,
	} {
		require.Equal(t, want, JavaHash(text), "%q", text)
	}
	require.EqualValues(t, 0, PartitionFor("polygenelubricants", 50), "the one value without a positive counterpart")
	require.EqualValues(t, 1906497762%50, PartitionFor("my-group", 50))
}
