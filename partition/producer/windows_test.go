package producer

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestWindowsKeepAllBatchesThatMayBeRepeated(t *testing.T) {
	var before, after State
	var batches []Batch
	for i := range int64(14) {
		batches = append(batches, Batch{ProducerID: i % 2, BaseSequence: int32(i / 2), BaseOffset: i, LastOffset: i, Transactional: i%2 == 1})
		before.Append(&batches[i])
	}
	saved := before.AppendWindows(nil)
	require.NoError(t, after.LoadWindows(saved))
	require.Equal(t, slices.Collect(before.All()), slices.Collect(after.All()))
	require.EqualValues(t, 1, after.LastStable(14))
	for i := range batches {
		_, known := after.find(batches[i].ProducerID).duplicate(&batches[i])
		require.Equal(t, i >= 14-2*windowSize, known, i)
	}
	for _, bad := range [][]byte{saved[:5], saved[:len(saved)-1], slices.Concat(saved, saved)} {
		require.ErrorIs(t, after.LoadWindows(bad), ErrCorrupt)
		require.True(t, after.Empty())
	}
}

func TestFrozenProducersStayAsTheyWere(t *testing.T) {
	for name, change := range map[string]func(*State){
		"a batch":       func(s *State) { s.Append(&Batch{ProducerID: 1, BaseSequence: 6, BaseOffset: 20, LastOffset: 20}) },
		"a new epoch":   func(s *State) { s.Append(&Batch{ProducerID: 0, ProducerEpoch: 1, BaseOffset: 20, LastOffset: 20}) },
		"a marker":      func(s *State) { s.AppendMarker(&MarkerBatch{Marker: model.Marker{ProducerID: 2}, Offset: 20}) },
		"a recall":      func(s *State) { s.Recall(1, []Batch{{ProducerID: 1, BaseSequence: 4}}) },
		"a part of one": func(s *State) { s.RecallSome(1, nil) },
		"an ended txn":  func(s *State) { s.CorrectOpen(func(int64, int64) (int64, bool) { return 0, false }) },
		"a later txn":   func(s *State) { s.CorrectOpen(func(int64, int64) (int64, bool) { return 15, true }) },
		"a batch after the first producer has expired": func(s *State) {
			s.ExpireBelow(0, 20, 1, 0)
			s.Append(&Batch{ProducerID: 1, BaseSequence: 6})
		},
	} {
		t.Run(name, func(t *testing.T) {
			var state, plain, restored State
			for id := range int64(3) {
				b := &Batch{ProducerID: id, BaseSequence: 5, BaseOffset: 10 + id, LastOffset: 10 + id, Transactional: id == 2}
				state.Append(b)
				plain.Append(b)
			}
			frozen, before := state.Freeze(), slices.Collect(state.All())
			var saved, savedLater bytes.Buffer
			_, err := frozen.WriteTo(&saved)
			require.NoError(t, err)

			change(&state)
			change(&plain)
			require.Equal(t, slices.Collect(plain.All()), slices.Collect(state.All()))
			restored.Restore(frozen)
			require.Equal(t, before, slices.Collect(restored.All()))
			require.EqualValues(t, 12, restored.LastStable(20))
			change(&restored)
			_, err = frozen.WriteTo(&savedLater)
			require.NoError(t, err)
			require.Equal(t, saved.Bytes(), savedLater.Bytes())
		})
	}
}
