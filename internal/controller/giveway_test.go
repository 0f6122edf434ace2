package controller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// troubles says what the heartbeats of a world report.
type troubles struct {
	// full lists the brokers whose first log directory is full.
	full []int32
	// slow and fast list brokers by the speed of their disks.
	slow, fast []int32
	// unreachable maps brokers to those that they cannot reach.
	unreachable map[int32][]int32
}

// endure lets time pass with regular heartbeats, and runs the task whenever it is due.
func (w *world) endure(d time.Duration, tr troubles) {
	w.t.Helper()
	for end := w.v.now.Add(d); w.v.now.Before(end); w.v.now = w.v.now.Add(250 * time.Millisecond) {
		for b := range w.v.img.Brokers() {
			w.heartbeat(b.ID, func(r *kmsg.BrokerHeartbeatRequest) {
				if containsAll(tr.full, []int32{b.ID}) {
					private.SetDiskFaults(r, []model.Impairment{{Cause: model.DiskFull, Path: "/data", Dir: b.LogDirs[0]}})
				}
				if containsAll(tr.slow, []int32{b.ID}) {
					private.SetDiskFaults(r, []model.Impairment{{Cause: model.DiskSlow, Path: "/data"}})
				}
				if containsAll(tr.fast, []int32{b.ID}) {
					private.SetDiskFaults(r, []model.Impairment{{Cause: model.DiskFast}})
				}
				var suspicions []private.Suspicion
				for _, id := range tr.unreachable[b.ID] {
					suspicions = append(suspicions, private.Suspicion{Node: id, Epoch: w.broker(id).Epoch})
				}
				private.SetSuspicions(r, suspicions)
			})
		}
		if due := giveWayDue(w.v, time.Unix(0, 0)); !due.IsZero() && !due.After(w.v.now) {
			w.apply(w.v.giveWay()...)
		}
	}
}

// proposeISR has the leader of a topic ask for an ISR.
func (w *world) proposeISR(topic string, isr ...int32) error {
	p := w.part(topic, 0)
	resp := ask[*kmsg.AlterPartitionResponse](w, &kmsg.AlterPartitionRequest{
		Version: 2, BrokerID: p.Leader, BrokerEpoch: w.broker(p.Leader).Epoch,
		Topics: []kmsg.AlterPartitionRequestTopic{{
			TopicID:    w.v.img.Topic(topic).ID,
			Partitions: []kmsg.AlterPartitionRequestTopicPartition{{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: isr}},
		}},
	})
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// controller.C10
func TestGivingWayNeverMakesAPartitionWorse(t *testing.T) {
	w := newWorld(t, 4)
	w.create("replicated", []int32{1, 2, 3})
	w.create("followed", []int32{2, 1, 3})
	w.create("single", []int32{1})
	w.create("minimum", []int32{1, 2})
	w.set("minimum", minISRKey, "2")
	w.create("unclean", []int32{1, 3})
	w.set("unclean", uncleanKey, "true")
	require.NoError(t, w.proposeISR("unclean", 1))
	w.create("both", []int32{1, 4})

	w.endure(750*time.Millisecond, troubles{full: []int32{1}})
	w.endure(time.Minute, troubles{full: []int32{1, 4}})
	require.Equal(t, state{leader: 2, isr: []int32{2, 3}, leaderEpoch: 1}, w.state("replicated"))
	require.Equal(t, state{leader: 2, isr: []int32{2, 3}}, w.state("followed"))
	require.Equal(t, state{leader: 1, isr: []int32{1}}, w.state("single"))
	require.Equal(t, state{leader: 2, isr: []int32{1, 2}, leaderEpoch: 1}, w.state("minimum"))
	require.Equal(t, state{leader: 1, isr: []int32{1}}, w.state("unclean"))
	require.Equal(t, state{leader: 1, isr: []int32{1, 4}}, w.state("both"))
	require.Empty(t, w.v.balanceLeaders(maxElections))
	require.ErrorIs(t, w.proposeISR("replicated", 2, 3, 1), kerr.IneligibleReplica)

	w.create("new", []int32{1, 2, 3})
	w.endure(time.Second, troubles{full: []int32{1, 4}})
	require.Equal(t, state{leader: 2, isr: []int32{2, 3}, leaderEpoch: 1}, w.state("new"))
}

// The others check their disks only once they see the record.
func TestARecordThatTheQuorumDelaysStillGivesOtherDisksTimeToReport(t *testing.T) {
	w := newWorld(t, 2)
	w.create("t", []int32{1, 2})
	w.heartbeat(1, func(r *kmsg.BrokerHeartbeatRequest) {
		private.SetDiskFaults(r, []model.Impairment{{Cause: model.DiskFull, Path: "/data", Dir: w.broker(1).LogDirs[0]}})
	})
	require.NotEmpty(t, w.v.giveWay(), "the quorum refuses this")
	w.v.now = w.v.now.Add(w.v.cfg.FailureDetection.Timeout)
	w.endure(250*time.Millisecond, troubles{full: []int32{1}})
	require.Equal(t, state{leader: 1, isr: []int32{1, 2}}, w.state("t"))
	w.endure(2*time.Second, troubles{full: []int32{1}})
	require.Equal(t, state{leader: 2, isr: []int32{2}, leaderEpoch: 1}, w.state("t"))
}

func TestOnlyTheReplicasOfAFullDirectoryGiveWay(t *testing.T) {
	w := newWorld(t, 2)
	full, other := w.broker(1).LogDirs[0], model.UUID{1, 0xd1}
	w.apply(&metadata.BrokerChangeRecord{ID: 1, Epoch: w.broker(1).Epoch, LogDirs: []model.UUID{full, other}})
	for topic, dir := range map[string]model.UUID{"full": full, "other": other} {
		w.apply(&metadata.PartitionChangeRecord{
			TopicID: w.create(topic, []int32{1, 2}).ID, Leader: metadata.NoLeaderChange, Directories: []model.UUID{dir, w.broker(2).LogDirs[0]},
		})
	}
	w.endure(2*time.Second, troubles{full: []int32{1}})
	require.Equal(t, state{leader: 2, isr: []int32{2}, leaderEpoch: 1}, w.state("full"))
	require.Equal(t, state{leader: 1, isr: []int32{1, 2}}, w.state("other"))
}

func TestRecoveryTakesLongerAfterEachRelapse(t *testing.T) {
	w := newWorld(t, 3)
	recovery := func() (took time.Duration) {
		w.endure(5*time.Second, troubles{full: []int32{1}})
		for ; len(w.broker(1).Impairments) > 0; took += time.Second {
			w.endure(time.Second, troubles{})
		}
		return took - time.Second
	}
	for _, seconds := range []time.Duration{10, 20, 40, 80, 160, 160} {
		require.Equal(t, seconds*time.Second, recovery())
	}
	require.Zero(t, giveWayDue(w.v, time.Time{}), "a healthy cluster sets no timer")
	w.endure(mistakeMemory+time.Second, troubles{})
	require.Equal(t, 10*time.Second, recovery())
}

func TestReportsThatMoveNoLeader(t *testing.T) {
	for name, tc := range map[string]struct {
		brokers int
		lasts   time.Duration
		troubles
	}{
		"a disk is full for a moment":     {3, 750 * time.Millisecond, troubles{full: []int32{1}}},
		"a port is silent for a moment":   {3, time.Second, troubles{unreachable: map[int32][]int32{2: {1}, 3: {1}}}},
		"one link is cut":                 {3, time.Minute, troubles{unreachable: map[int32][]int32{2: {1}, 1: {2}}}},
		"two brokers have lost the other": {2, time.Minute, troubles{unreachable: map[int32][]int32{2: {1}, 1: {2}}}},
		"no broker reaches any":           {3, time.Minute, troubles{unreachable: map[int32][]int32{1: {2, 3}, 2: {1, 3}, 3: {1, 2}}}},
	} {
		w := newWorld(t, tc.brokers)
		w.create("t", []int32{1, 2})
		w.endure(tc.lasts, tc.troubles)
		w.endure(15*time.Second, troubles{})
		require.Empty(t, w.broker(1).Impairments, name)
		require.Equal(t, state{leader: 1, isr: []int32{1, 2}}, w.state("t"), name)
	}
}

// The leader reaches nobody either, and blames its followers.
func TestUnreachableLeaderCannotRemoveItsFollowers(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2, 3})
	cutOff := troubles{unreachable: map[int32][]int32{1: {2, 3}, 2: {1}, 3: {1}}}
	w.endure(250*time.Millisecond, cutOff)
	require.ErrorIs(t, w.proposeISR("t", 1), kerr.IneligibleReplica)
	w.endure(2*time.Second, cutOff)
	require.Equal(t, state{leader: 2, isr: []int32{2, 3}, leaderEpoch: 1}, w.state("t"))
}

// With a wrong MTU, the answers to its heartbeats are all that still reaches the broker.
func TestUnreachableBrokerIsToldWhichMetadataItNeeds(t *testing.T) {
	w := newWorld(t, 3)
	w.create("t", []int32{1, 2, 3})
	w.endure(5*time.Second, troubles{unreachable: map[int32][]int32{2: {1}, 3: {1}}})
	require.EqualValues(t, 2, w.state("t").leader)
	require.Equal(t, w.v.img.Offset(), private.OutdatedBelow(w.heartbeat(1)))
	require.Zero(t, private.OutdatedBelow(w.heartbeat(2)))
	w.endure(time.Minute, troubles{})
	require.Zero(t, private.OutdatedBelow(w.heartbeat(1)))
}
