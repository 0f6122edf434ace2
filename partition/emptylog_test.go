package partition

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCloseGivesAnEmptyLogTheIndexThatKafkaExpects(t *testing.T) {
	b := newBench(t)
	require.NoError(t, b.part.Close())
	index := b.part.Dir() + "/00000000000000000000.index"
	require.NoError(t, b.mem.RemoveAll(index))
	p, err := Open(t.Context(), b.options(true))
	require.NoError(t, err)
	require.NoError(t, p.Close())
	_, err = b.mem.Stat(index)
	require.NoError(t, err)

	b.part, err = Open(t.Context(), b.options(true))
	require.NoError(t, err)
	b.produce("a")
	b.restart()
	require.Equal(t, []string{"0=a"}, b.values(0, LogEnd))
}
