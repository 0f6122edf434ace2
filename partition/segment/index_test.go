package segment

import (
	"bytes"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// countedIndex is an index file that counts its reads.
type countedIndex struct {
	vfs.File
	content []byte
	reads   int
}

func (f *countedIndex) ReadAt(b []byte, at int64) (int, error) {
	f.reads++
	return bytes.NewReader(f.content).ReadAt(b, at)
}

func TestSearchOfAnIndexFileFindsEveryEntryInFewReads(t *testing.T) {
	for entries, reads := range map[int]int{0: 0, 1: 1, 512: 1, 513: 2, 4000: 4} {
		f := &countedIndex{}
		for i := range entries {
			f.content = timeEntry{ts: int64(i)}.append(f.content)
		}
		for want := -1; want < entries; want++ {
			f.reads = 0
			got, err := lastAtMost(fileTable{f, entries, timeEntrySize}, func(b []byte) bool { return parseTimeEntry(b).ts > int64(want) })
			require.NoError(t, err)
			require.Equal(t, want, got)
			require.LessOrEqual(t, f.reads, reads, "%d entries", entries)
		}
		_, err := lastAtMost(fileTable{f, 3*entries + 1, timeEntrySize}, func([]byte) bool { return false })
		require.ErrorIs(t, err, io.EOF, "a file that has lost its end")
	}
}
