package sharefetch

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestUnknownPartitionsCannotExhaustTheSlots(t *testing.T) {
	m := &Manager{}
	fetch := func(partitions int32) Response {
		req := &Request{IsFetch: true, MaxRecords: 1, Authorize: func(model.UUID) error { return kerr.UnknownTopicID }}
		for i := range partitions {
			req.Partitions = append(req.Partitions, PartitionAcks{PartitionID: model.PartitionID{Partition: i}})
		}
		s := &session{settings: &settings{image: metadata.Empty()}, slots: map[model.PartitionID]*slot{}}
		return (&operation{m: m, s: s, req: req}).run(t.Context(), t.Context())
	}
	require.Len(t, fetch(maxRefusedSlots).Results, maxRefusedSlots)
	require.Zero(t, m.slots.Load())
	require.ErrorIs(t, fetch(reservedRefusedSlots+1).Err, kerr.ShareSessionLimitReached)
	require.EqualValues(t, maxRefusedSlots, m.refusedSlots.Load(), "a refused request leaves nothing behind")
	require.ErrorIs(t, fetch(reservedRefusedSlots).Results[0].Err, kerr.UnknownTopicID)
}
