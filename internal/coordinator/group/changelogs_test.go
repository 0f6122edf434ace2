package group

import (
	"context"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
)

func noStreamsDelays(o *Options) {
	o.Config().StreamsGroups.InitialRebalanceDelay, o.Config().StreamsGroups.AssignmentInterval = 0, 0
}

// changelogsEndAt gives every partition the same end offset.
func changelogsEndAt(end int64) func(*Options) {
	return func(o *Options) {
		o.EndOffsets = func(_ context.Context, partitions []model.TopicPartition) map[model.TopicPartition]int64 {
			ends := map[model.TopicPartition]int64{}
			for _, p := range partitions {
				ends[p] = end
			}
			return ends
		}
	}
}

// scaleOut lets process B join A, which runs 24 stateful tasks. B has the state of all of them up to an offset. The result
// counts B's stateful tasks after three heartbeats.
func (l *lab) scaleOut(localOffset int64) string {
	l.co.ImageChanged(l.apply(topicRecords("t", topicID("t"), 2, 24)...))
	beat := func(member string, epoch int32) *kmsg.StreamsGroupHeartbeatResponse {
		req := streamsHeartbeat(member, member, epoch)
		req.TaskEndOffsets = []kmsg.TaskOffset{}
		for p := int32(0); member == "B" && localOffset != 0 && p < 24; p++ {
			req.TaskOffsets = append(req.TaskOffsets, kmsg.TaskOffset{SubtopologyID: "t", Partition: p, Offset: localOffset})
		}
		if req.Topology != nil {
			req.Topology.Subtopologies = req.Topology.Subtopologies[1:]
		}
		return l.request(identity.Caller{}, req).(*kmsg.StreamsGroupHeartbeatResponse)
	}
	a, b := beat("A", 0), beat("B", 0)
	beat("A", a.MemberEpoch)
	b = beat("B", b.MemberEpoch)
	return fmt.Sprintf("%d active, %d warm-ups", len(taskNames(b.ActiveTasks)), len(taskNames(b.WarmupTasks)))
}

// streams.N13
func TestTasksWithLittleToRestoreMoveAtOnce(t *testing.T) {
	const moved, deferred = "12 active, 0 warm-ups", "0 active, 2 warm-ups"
	for name, c := range map[string]struct {
		end, local int64
		want       string
	}{
		"empty changelogs":      {0, 0, moved},
		"the acceptable lag":    {10_000, 0, moved},
		"one offset more":       {10_001, 0, deferred},
		"recent state on disk":  {1_000_000, 990_000, moved},
		"old state on disk":     {1_000_000, 989_999, deferred},
		"an unknown own offset": {1_000_000, math.MaxInt64, deferred},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) { require.Equal(l.t, c.want, l.scaleOut(c.local)) }, noStreamsDelays, changelogsEndAt(c.end))
		})
	}
}

func TestChangelogsWhoseLeadersHangCountAsLarge(t *testing.T) {
	inLab(t, func(l *lab) {
		began := time.Now()
		require.Equal(l.t, "0 active, 2 warm-ups", l.scaleOut(0))
		require.Equal(l.t, time.Second, time.Since(began))
	}, noStreamsDelays, func(o *Options) {
		o.EndOffsets = func(ctx context.Context, _ []model.TopicPartition) map[model.TopicPartition]int64 {
			<-ctx.Done()
			return nil
		}
	})
}

// A member reports its tasks only once, so a repetition that waits for a new target must not be forgotten.
func TestMissedTasksAreRepeatedAlthoughTheNextTargetIsLate(t *testing.T) {
	inLab(t, func(l *lab) {
		withoutReport := func() []string {
			req := streamsHeartbeat("A", "A", 2)
			req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = nil, nil, nil
			r := l.request(identity.Caller{}, req).(*kmsg.StreamsGroupHeartbeatResponse)
			require.Len(l.t, r.Status, 1, "the assignment is delayed")
			return taskNames(r.ActiveTasks)
		}
		l.streamsBeat("A", 0, "2 [t0 t1 u0 u1] []")
		l.setGroupConfig("streams.num.standby.replicas", "1")
		l.streamsBeat("A", 2, "2 [] [] status 5")
		l.setGroupConfig("streams.assignment.interval.ms", "15000")
		require.Empty(l.t, withoutReport())
		time.Sleep(time.Second)
		require.Len(l.t, withoutReport(), 4)
		require.Empty(l.t, withoutReport())
	}, func(o *Options) { o.Config().StreamsGroups.InitialRebalanceDelay = 0 })
}
