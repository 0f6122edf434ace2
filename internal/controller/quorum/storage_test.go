package quorum

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"
)

func TestStorageKeepsTheLastEntriesOfASnapshot(t *testing.T) {
	s := &storage{entries: entries(1, 1, "aaaa", "bbbb", "cccc", "dddd", "eeee")}
	s.compact(position{4, 1}, 9)
	require.Equal(t, position{4, 1}, s.snap)
	first, _ := s.FirstIndex()
	require.Equal(t, uint64(3), first, "8 bytes in front of the snapshot's end fit, 12 do not")
	got, err := s.Entries(3, 6, 1<<20)
	require.NoError(t, err)
	require.Len(t, got, 3)
	got, err = s.Entries(3, 6, 1)
	require.NoError(t, err)
	require.Len(t, got, 1, "at least one, however small the limit")
	term, err := s.Term(2)
	require.NoError(t, err)
	require.Equal(t, uint64(1), term, "the term in front of the first entry is kept")
	for index, want := range map[uint64]error{1: raft.ErrCompacted, 6: raft.ErrUnavailable} {
		_, err = s.Term(index)
		require.ErrorIs(t, err, want)
		_, err = s.Entries(index, index+1, 100)
		require.ErrorIs(t, err, want)
	}
	s.compact(position{5, 1}, 0)
	first, _ = s.FirstIndex()
	last, _ := s.LastIndex()
	require.Equal(t, []uint64{6, 5}, []uint64{first, last})
	_, err = (&storage{}).Snapshot()
	require.ErrorIs(t, err, raft.ErrSnapshotTemporarilyUnavailable)
}

// Slices that were handed out must not change when raft overrides entries.
func TestStorageOverridesWithoutTouchingReaders(t *testing.T) {
	s := &storage{}
	s.append(entries(1, 1, "a", "b", "c"))
	read, err := s.Entries(1, 4, 1<<20)
	require.NoError(t, err)
	s.append(entries(2, 2, "x"))
	last, _ := s.LastIndex()
	require.Equal(t, uint64(2), last)
	require.Equal(t, "b", string(read[1].GetData()))
	s.append(entries(3, 2, "y"))
	require.Equal(t, []string{"b", "c"}, []string{string(read[1].GetData()), string(read[2].GetData())})
	s.append(nil)
	last, _ = s.LastIndex()
	require.Equal(t, uint64(3), last)
}

// A snapshot of a later term makes the vote of an earlier one void: in its own term the node has not voted.
func TestHardStateAtASnapshot(t *testing.T) {
	h := hardStateAt(hardState(3, 2, 10), position{50, 7})
	require.Equal(t, []uint64{7, 0, 50}, []uint64{h.GetTerm(), h.GetVote(), h.GetCommit()})
	h = hardStateAt(hardState(7, 2, 60), position{50, 7})
	require.Equal(t, []uint64{7, 2, 60}, []uint64{h.GetTerm(), h.GetVote(), h.GetCommit()})
}
