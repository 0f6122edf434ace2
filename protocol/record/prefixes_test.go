package record

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPrefixesOfRecordsBeyondTheWindow(t *testing.T) {
	large := bytes.Repeat([]byte("v"), windowBytes+100)
	for _, codec := range []Codec{None, Zstd, Gzip} {
		b := NewBuilder(Options{Codec: codec})
		b.Add(0, []byte("k"), large, KeyValue{[]byte("id"), []byte("1")}, KeyValue{large, nil}, KeyValue{[]byte("id"), []byte("2")})
		b.Add(0, nil, []byte{})
		batch, err := b.Finish()
		require.NoError(t, err)
		want := []Prefixes{{[]byte("k"), large[:PrefixBytes], [][]byte{[]byte("2")}}, {nil, []byte{}, [][]byte{nil}}}
		visited := 0
		require.NoError(t, batch.Prefixes(MaxBatchContent, []string{"id"}, func(i int32, p *Prefixes) bool {
			visited++
			return assert.Equal(t, want[i], *p)
		}))
		require.Equal(t, len(want), visited)
		require.Error(t, batch[:len(batch)/2].Prefixes(MaxBatchContent, nil, func(int32, *Prefixes) bool { return true }))
	}
}

func TestPrefixesAllocatesNothingPerRecord(t *testing.T) {
	b := NewBuilder(Options{})
	for range 1000 {
		b.Add(0, []byte("key"), []byte("value"), KeyValue{[]byte("id"), []byte("1")})
	}
	batch, err := b.Finish()
	require.NoError(t, err)
	require.Less(t, testing.AllocsPerRun(5, func() {
		batch.Prefixes(MaxBatchContent, []string{"id"}, func(int32, *Prefixes) bool { return true })
	}), 10.0)
}
