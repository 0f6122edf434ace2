package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/internal/kit"
)

func TestCopiesAreExact(t *testing.T) {
	take := func(c *copies, values ...int64) (err error) {
		for _, v := range values {
			if err = c.add(1, keyOf(v), fmt.Sprint(v)); err != nil {
				return err
			}
		}
		return nil
	}
	c := &copies{}
	require.NoError(t, take(c, 0, 1, 2))
	require.NoError(t, c.missing([]int64{0, 3, 0, 0}))
	require.ErrorContains(t, c.missing([]int64{0, 4, 0, 0}), "partition 1 has 3 of 4 records")
	require.ErrorContains(t, c.missing([]int64{1, 3, 0, 0}), "partition 0 has 0 of 1 records")
	require.ErrorContains(t, take(&copies{}, 0, 1, 1), "again", "a record twice")
	require.ErrorContains(t, take(&copies{}, 0, 2, 1), "after record 0 comes 2", "out of order, or one lost")
	require.ErrorContains(t, c.add(1, "k9", "3"), "nobody has sent")
}

func TestTotalsAreExact(t *testing.T) {
	l := &totals{}
	require.NoError(t, l.add(0, "k1", "1 1"))
	require.NoError(t, l.add(0, "k1", "2 12"))
	require.NoError(t, l.add(3, "k0", "1 0"))
	require.ErrorContains(t, l.add(0, "k1", "2 12"), "comes that of 2", "a record counted twice, or its total written twice")
	require.ErrorContains(t, l.add(0, "k1", "4 12"), "comes that of 4")
	require.ErrorContains(t, l.add(0, "k1", "3 2"), "falls")
	require.ErrorContains(t, l.add(0, "k1", "three"), "no total")
	require.ErrorContains(t, l.missing([]int64{12, 0, 0, 0}), "key k0")

	whole := &totals{}
	for _, r := range [][2]string{{"k0", "1 0"}, {"k1", "1 1"}, {"k0", "2 0"}} {
		require.NoError(t, whole.add(0, r[0], r[1]))
	}
	require.NoError(t, whole.missing([]int64{2, 1, 0, 0}))
	wrong := &totals{byKey: map[string]total{"k0": {2, 1}, "k1": {1, 1}}}
	require.ErrorContains(t, wrong.missing([]int64{2, 1, 0, 0}), "key k0 has the total {2 1} of {2 0}")
}

func TestOutputThatCannotBecomeRightIsWrongRatherThanLate(t *testing.T) {
	one, two := []int64{1, 0, 0, 0}, []int64{2, 0, 0, 0}
	require.ErrorIs(t, (&copies{next: [partitions]int64{2}}).missing(one), kit.ErrWrongData)
	require.NotErrorIs(t, (&copies{next: [partitions]int64{1}}).missing(two), kit.ErrWrongData)
	require.ErrorIs(t, (&totals{byKey: map[string]total{"k0": {1, 999}}}).missing(one), kit.ErrWrongData)
	require.NotErrorIs(t, (&totals{byKey: map[string]total{"k0": {1, 0}}}).missing(two), kit.ErrWrongData)
}
