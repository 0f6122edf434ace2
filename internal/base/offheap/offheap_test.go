package offheap

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAShareOfTheMemoryLimitLeavesTheHeap(t *testing.T) {
	const n = 1 << 20
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limitShare * 8 * n))
	first, freeFirst := Make[uint64](n)
	second, freeSecond := Make[uint64](n)
	first[n-1]++
	second[n-1]++
	require.Equal(t, []uint64{0, 1, 0, 1}, []uint64{first[0], first[n-1], second[0], second[n-1]})
	require.EqualValues(t, 8*n, mapped.Load())
	freeSecond()
	freeFirst()
	freeFirst()
	require.Zero(t, mapped.Load())
}
