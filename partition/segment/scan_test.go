package segment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/protocol/record"
)

// sized returns a batch of one record of so many bytes.
func sized(t *testing.T, base int64, bytes int) record.Batch {
	t.Helper()
	bl := record.NewBuilder(record.Options{BaseOffset: base})
	bl.Add(1, nil, make([]byte, bytes))
	b, err := bl.Finish()
	require.NoError(t, err)
	return b
}

// Whatever the sizes of batches and buffers are, a reader yields every batch once and whole, also into one buffer again and again, and also
// when the segment is gone by then.
func TestAReaderYieldsWholeBatches(t *testing.T) {
	s, err := Create(&Folder{FS: memfs.New(), Dir: "/", Cache: NewCache(1)}, 0)
	require.NoError(t, err)
	var want []byte
	for i, n := range []int{10, 500, 20, 20, 3000, 1, 900, 900, 5000, 7} {
		b := sized(t, int64(i), n)
		require.NoError(t, s.Append(b, 100))
		want = append(want, b...)
	}
	for _, room := range []int{record.HeaderSize, 100, 1000, 4000, len(want) - 1, len(want), 2 * len(want)} {
		for _, buffers := range [][][]byte{{make([]byte, room)}, {make([]byte, room), make([]byte, 2*room)}} {
			r, err := s.Reader(0)
			require.NoError(t, err)
			var got []byte
			for i := 0; ; i++ {
				p, err := r.Next(buffers[i%len(buffers)])
				require.NoError(t, err)
				if len(p.Batches) == 0 {
					break
				}
				end, err := p.Each(func(record.Batch, int64) error { return nil })
				require.NoError(t, err)
				got = append(got, p.Batches...)
				require.EqualValues(t, len(got), end)
			}
			r.Close()
			require.Equal(t, want, got)
		}
	}
}

// A segment that is being read stays readable after it has left the log. The valid batches come first, then an error that names the bad
// one.
func TestAReaderOfADamagedSegmentThatIsGone(t *testing.T) {
	fsys := memfs.New()
	s, err := Create(&Folder{FS: fsys, Dir: "/", Cache: NewCache(1)}, 0)
	require.NoError(t, err)
	first, second := sized(t, 0, 10), sized(t, 1, 10)
	second[len(second)-1]++
	require.NoError(t, s.Append(append(first, second...), 100))
	r, err := s.Reader(0)
	require.NoError(t, err)
	s.Retire()
	require.NoError(t, fsys.Remove(s.LogPath()))
	p, err := r.Next(make([]byte, 1000))
	require.NoError(t, err)
	end, err := p.Each(func(b record.Batch, _ int64) error { require.Zero(t, b.BaseOffset()); return nil })
	require.ErrorIs(t, err, record.ErrCorrupt)
	require.ErrorContains(t, err, "00.log at position")
	require.EqualValues(t, len(first), end)
	r.Close()
	require.Empty(t, fsys.OpenFiles())
}
