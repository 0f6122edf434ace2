package survey

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/metadata/mirrorapi"
)

func TestASearchSaysWhereItHasRunOutOfRoom(t *testing.T) {
	const room = 1000
	producers := make([]admin.Producer, room)
	for i := range int64(room) {
		// Only the first five have a start offset that is not negative.
		producers[i] = admin.Producer{ProducerID: i, LastTimestamp: i, CurrentTxnStartOffset: max(4-i, -1)}
	}
	search := newProducerSearch()
	search.room = room
	require.True(t, search.add("output", producers))
	require.True(t, search.add("output", producers), "another partition with the same producers needs no room")
	require.True(t, search.add("idempotent", []admin.Producer{{ProducerID: room, CoordinatorEpoch: -1, CurrentTxnStartOffset: -1}}))
	require.False(t, search.add("late", []admin.Producer{{ProducerID: room + 1}}))
	for id, p := range search.found.ByID {
		p.TransactionalID = fmt.Sprint("flink-0-", id)
	}
	require.Equal(t, &mirrorapi.Transactions{
		Writers: []mirrorapi.TransactionalWriter{{
			Name: "flink-*-*", IDs: room, Topics: []string{"output"}, LastWriteMs: room - 1,
			Open: 5, OpenIDs: []string{"flink-0-0", "flink-0-1", "flink-0-2"},
		}},
		Unknown: []string{"the producers of late could not be listed: the search ends after 500000 producers; name fewer topics"},
	}, search.found.Summary())
}
