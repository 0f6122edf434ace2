package readers

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/coordinator/readers/clients"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// newLeaderLab returns a lab on the partition's leader.
func newLeaderLab(t *testing.T) *lab {
	l := newLab(t, "g")
	l.service.o.NodeID = 2
	return l
}

func TestOnlyRecentClientsMakeTrackingIncomplete(t *testing.T) {
	nowMs := time.Now().UnixMilli()
	for name, c := range map[string]struct {
		host     string
		note     reading.Note
		warnings int
	}{
		"recent reads":   {"h", reading.Note{Stop: reading.Stop{AtMs: nowMs}}, 1},
		"old reads":      {"h", reading.Note{Stop: reading.Stop{AtMs: nowMs - clientMemory.Milliseconds()}}, 0},
		"a web UI":       {"h", reading.Note{Miss: reading.Miss{Grade: reading.Possible, AtMs: nowMs}}, 0},
		"expired groups": {"", reading.Note{Miss: reading.Miss{Grade: reading.Dormant, AtMs: nowMs}}, 0},
	} {
		l := newLeaderLab(t)
		for i := range reading.MaxNotesOfPartition {
			c.note.Key = reading.Key{PartitionID: partition, Reader: reading.Reader{Name: fmt.Sprint("cache-", i), Host: c.host}}
			l.apply(t, &metadata.ReaderNoteRecord{Note: c.note})
		}
		require.Len(t, l.service.trackingProblems(), c.warnings, name)

		l.apply(t, &metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "t"},
			Key: metadata.IgnoredReadersKey, Value: new("cache-*")})
		l.service.policies.Store(newPolicyCache(0))
		require.Empty(t, l.service.trackingProblems(), "after the remedy")
	}
}

func TestTooManyConnectionsMakeTrackingIncomplete(t *testing.T) {
	l := newLeaderLab(t)
	var p clients.Partition
	for port := range 1025 {
		require.Empty(t, l.service.trackingProblems())
		l.service.clients.Served(&p, &clients.Fetch{Client: clients.Client{Port: fmt.Sprint(port)}, Partition: partition, Image: l.img,
			Config: &config.Topic{}, NowMs: time.Now().UnixMilli()})
	}
	require.Len(t, l.service.trackingProblems(), 1)
}

// readers.D4
func TestOnlyAGroupThatHasReadOnWaitsForRoomToExpire(t *testing.T) {
	for _, resumed := range []bool{false, true} {
		l := newLeaderLab(t)
		l.service.o.Controller = func(context.Context, kmsg.Request) (kmsg.Response, error) {
			return &private.NoteReadersResponse{Dropped: []int32{0}}, nil
		}
		l.position.Reading.MissedMs, l.position.Reading.MissedFrom, l.position.Reading.Resumed = 2000, 5, resumed
		require.False(t, l.MayExpire(l.img, l.position))
		l.service.flushNotes(t.Context())
		require.Equal(t, !resumed, l.MayExpire(l.img, l.position))
		require.Equal(t, resumed, l.service.droppedMs.Load() != 0)
	}
}

// readers.D5
func TestAbandonedGroupsAreListedLast(t *testing.T) {
	var order []int64
	for _, r := range []private.Reader{
		{Grade: reading.Stale}, {Grade: reading.Skipped, Offset: -1, Client: reading.Client("c", "h")}, {Grade: reading.Stale, Offset: -1},
		{Held: true, DueMs: 5000}, {Grade: reading.Dormant}, {Grade: reading.Possible}, {Grade: reading.Dormant, Offset: -1},
	} {
		order = append(order, urgency(&r))
	}
	require.IsIncreasing(t, order)
}
