package replication

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/private"
)

// cannedPeers answer every range with the same response. A broker without one cannot be reached.
type cannedPeers map[int32]*private.RangeResponse

type cannedPeer struct{ response *private.RangeResponse }

func (c cannedPeers) Peer(id int32) Peer { return cannedPeer{c[id]} }
func (cannedPeer) Close()                {}

func (c cannedPeer) Do(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if c.response == nil {
		return nil, errors.New("connection refused")
	}
	resp := c.response.Answer(req.(*kmsg.FetchRequest))
	if !c.response.Verified {
		resp.UnknownTags = kmsg.Tags{}
	}
	return resp, nil
}

func TestRangeReaderTakesOnlyWhatItCanTrust(t *testing.T) {
	type response = private.RangeResponse
	first, second := batchAt(t, 4), batchAt(t, 5)
	flipped := slices.Clone(first)
	flipped[len(flipped)-2] ^= 1
	holds := &response{Verified: true, Batches: first, Next: 5, LastEpoch: 1, SyncedEpoch: -1}
	lacks := func(next int64) *response {
		return &response{Verified: true, ErrorCode: kerr.CorruptMessage.Code, Next: next}
	}
	diverged := &response{Verified: true, Batches: first, Next: 5, LastEpoch: 0, SyncedEpoch: -1}
	newer := &response{Verified: true, Batches: first, Next: 5, LastEpoch: 2, SyncedEpoch: -1}
	for _, c := range []struct {
		name            string
		inSync, lagging *response
		source          int32
		next            int64
		obstacle        string // empty if the piece is read
	}{
		{"the second has it", lacks(6), holds, 2, 5, ""},
		{"the first is down", nil, holds, 2, 5, ""},
		{"both lack a part", lacks(8), lacks(6), 0, 6, ErrNoCopy.Error()},
		{"one may have it", nil, lacks(6), 0, 6, "broker 1 may have the records, but it does not answer"},
		{"damage on the way", &response{Verified: true, Batches: flipped, Next: 5, LastEpoch: 1}, holds, 2, 5, ""},
		{"a replica that missed an election", lacks(6), diverged, 0, 5, ErrNoCopy.Error()},
		{"an epoch that began in the hole", lacks(6), newer, 0, 6, "it has yet to match its log"},
		{"other epochs in sync", diverged, lacks(6), 0, 6, ErrOtherHistory.Error()},
		{"synced with the same leader", &response{Verified: true, Next: 7, LastEpoch: 2, SyncedEpoch: 3}, nil, 1, 7, ""},
		{"an answer that goes nowhere", &response{Verified: true, Next: 4}, nil, 0, 9, "may have the records"},
		{"an older release", &response{Batches: slices.Concat(first, second, batchAt(t, 7))}, nil, 1, 6, ""},
		{"an older release with a gap", &response{Batches: second}, lacks(9), 0, 9, "older release"},
		{"an older release without them", &response{ErrorCode: kerr.OffsetOutOfRange.Code}, lacks(9), 0, 9, "may have the records"},
	} {
		t.Run(c.name, func(t *testing.T) {
			reader := NewRangeReader(cannedPeers{1: c.inSync, 2: c.lagging}, time.Minute)
			defer reader.Close()
			want := &Range{To: 9, Sources: []Source{{Broker: 1, InSync: true}, {Broker: 2}}, EpochAt: func(int64) int32 { return 0 }, SyncedEpoch: 3}
			if c.inSync == nil || c.inSync.Verified { // an older release sends only the batches, which have epoch 0
				want.EpochAt = func(int64) int32 { return 1 }
			}
			piece, err := reader.Read(t.Context(), want, 4)
			if c.obstacle == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.obstacle)
			}
			require.Equal(t, c.source, piece.Source)
			require.Equal(t, c.next, piece.Next)
		})
	}
}
