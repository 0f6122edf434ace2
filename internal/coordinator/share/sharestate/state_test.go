package sharestate

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

// sharestate.H1, sharestate.H2: Merge agrees with an array of offsets, in whatever order the updates come.
func TestMergeAgreesWithAnArray(t *testing.T) {
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var offsets [300]*Batch
		var want State
		updates := make([]State, 1+rng.IntN(30))
		for i := range updates {
			updates[i].StartOffset = rng.Int64N(30) - 1
			want.StartOffset = max(want.StartOffset, updates[i].StartOffset)
			for range rng.IntN(6) {
				first := rng.Int64N(280)
				b := Batch{first, first + rng.Int64N(20), []DeliveryState{Available, Available, Archiving, Acknowledged, Archived}[rng.IntN(5)], int16(rng.IntN(3))}
				updates[i].StateBatches = append(updates[i].StateBatches, b)
				for o := b.FirstOffset; o <= b.LastOffset; o++ {
					if old := offsets[o]; old == nil || old.progress() < b.progress() {
						require.True(t, old == nil || !old.DeliveryState.IsFinal() || b.DeliveryState.IsFinal())
						offsets[o] = &Batch{o, o, b.DeliveryState, b.DeliveryCount}
					}
				}
			}
		}
		for _, b := range offsets[want.StartOffset:] {
			if b != nil {
				want.StateBatches = Append(want.StateBatches, *b)
			}
		}
		var got State
		for _, i := range rng.Perm(2 * len(updates)) {
			got.Merge(updates[i/2])
		}
		require.Equal(t, want, got, "seed %d", seed)
	}
}

func TestEntriesSurviveTheWire(t *testing.T) {
	state := State{1, 2, 3, []Batch{{4, 5, Archived, 6}, {7, 8, Available, 1}}}
	entries := []Entry{{model.PartitionID{Topic: model.UUID{1}, Partition: 0}, state, 2, nil}, {model.PartitionID{Topic: model.UUID{1}, Partition: 1}, State{}, 0, nil}, {model.PartitionID{Topic: model.UUID{2}, Partition: 0}, state, 0, nil}}
	sent, received := &kmsg.WriteShareGroupStateRequest{Version: 1}, &kmsg.WriteShareGroupStateRequest{Version: 1}
	Pack(sent, "g", entries)
	require.NoError(t, received.ReadFrom(sent.AppendTo(nil)))
	group, got := Unpack(received)
	require.Equal(t, "g", group)
	require.Equal(t, entries, got)
	for op := Initialize; op <= Summarize; op++ {
		resp := op.Response()
		Pack(resp, "g", Refuse(entries, kerr.FencedStateEpoch))
		_, got = Unpack(resp)
		require.ErrorIs(t, got[2].Err, kerr.FencedStateEpoch)
	}
}

func TestParseKey(t *testing.T) {
	key := Key{"a:b", model.PartitionID{Topic: model.UUID{1}, Partition: 7}}
	got, err := ParseKey(key.String())
	require.NoError(t, err)
	require.Equal(t, key, got)
	for _, text := range []string{"", ":", "::", "g:1", key.String()[3:], key.String() + "x"} {
		_, err := ParseKey(text)
		require.ErrorIs(t, err, kerr.InvalidRequest, text)
	}
}
