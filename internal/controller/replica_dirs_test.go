package controller

import (
	"testing"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// dirOf is a log directory of a broker in these tests.
func dirOf(broker int32, n byte) model.UUID { return model.UUID{byte(broker), 0xd0 + n} }

// assignRequest reports the directory of a broker's replica of partition 0. If gone is above 0, that incarnation's log is lost.
func (w *world) assignRequest(broker int32, topic string, dir model.UUID, gone int64) *kmsg.AssignReplicasToDirsRequest {
	w.t.Helper()
	r := kmsg.NewPtrAssignReplicasToDirsRequest()
	r.BrokerID, r.BrokerEpoch = broker, w.broker(broker).Epoch
	p := kmsg.NewAssignReplicasToDirsRequestDirectoryTopicPartition()
	if gone > 0 {
		protocol.SetIncarnation(&p.UnknownTags, gone)
	}
	t := kmsg.NewAssignReplicasToDirsRequestDirectoryTopic()
	t.TopicID, t.Partitions = w.v.img.Topic(topic).ID, append(t.Partitions, p)
	d := kmsg.NewAssignReplicasToDirsRequestDirectory()
	d.ID, d.Topics = dir, append(d.Topics, t)
	r.Directories = append(r.Directories, d)
	return r
}

func (w *world) assign(broker int32, topic string, dir model.UUID, gone int64) {
	w.t.Helper()
	resp := ask[*kmsg.AssignReplicasToDirsResponse](w, w.assignRequest(broker, topic, dir, gone))
	require.Zero(w.t, resp.ErrorCode)
	require.Equal(w.t, [16]byte(dir), resp.Directories[0].ID)
	require.Zero(w.t, resp.Directories[0].Topics[0].Partitions[0].ErrorCode)
}

// lose reports that a broker has lost the log of its current replica.
func (w *world) lose(broker int32, topic string) {
	w.t.Helper()
	w.assign(broker, topic, model.LostDirectory, w.part(topic, 0).Incarnation(broker))
}

// joinWithDirs registers a broker with two log directories.
func (w *world) joinWithDirs(id int32) {
	w.t.Helper()
	r := registration(id, 1)
	r.LogDirs = [][16]byte{dirOf(id, 0), dirOf(id, 1)}
	require.Zero(w.t, ask[*kmsg.BrokerRegistrationResponse](w, r).ErrorCode)
	require.False(w.t, w.heartbeat(id).IsFenced)
}

func TestReplicasAreAssignedToDirectories(t *testing.T) {
	w := newWorld(t, 1)
	w.joinWithDirs(2)
	w.create("t", []int32{2, 1})
	require.True(t, w.part("t", 0).Directory(2).IsZero(), "the broker chooses")
	w.assign(2, "t", dirOf(2, 1), 0)
	require.Equal(t, dirOf(2, 1), w.part("t", 0).Directory(2))
	require.Equal(t, state{leader: 2, isr: []int32{2, 1}}, w.state("t"), "nothing else changes")
	before := w.v.img
	w.assign(2, "t", dirOf(2, 1), 0)
	require.Same(t, before, w.v.img)

	// It follows the fate of its directory from now on.
	w.heartbeat(2, func(r *kmsg.BrokerHeartbeatRequest) { r.OfflineLogDirs = [][16]byte{dirOf(2, 0)} })
	require.Equal(t, int32(2), w.state("t").leader)
	w.heartbeat(2, func(r *kmsg.BrokerHeartbeatRequest) { r.OfflineLogDirs = [][16]byte{dirOf(2, 1)} })
	require.Equal(t, state{leader: 1, isr: []int32{1}, leaderEpoch: 1}, w.state("t"))
}

// The directory failed before the controller knew which replicas it held.
func TestReplicaInAnOfflineDirectoryIsOut(t *testing.T) {
	for name, dir := range map[string]model.UUID{"named": dirOf(2, 1), "unnamed": model.LostDirectory} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1)
			w.joinWithDirs(2)
			w.create("t", []int32{2, 1})
			w.create("alone", []int32{2})
			w.heartbeat(2, func(r *kmsg.BrokerHeartbeatRequest) { r.OfflineLogDirs = [][16]byte{dirOf(2, 1)} })
			require.Equal(t, int32(2), w.state("t").leader)
			was := w.part("t", 0).Incarnation(2)
			w.assign(2, "t", dir, 0)
			w.assign(2, "alone", dir, 0)
			require.Equal(t, state{leader: 1, isr: []int32{1}, leaderEpoch: 1}, w.state("t"))
			require.Equal(t, state{leader: -1, elr: []int32{2}, last: []int32{2}, leaderEpoch: 1}, w.state("alone"))
			require.Equal(t, was, w.part("t", 0).Incarnation(2), "an offline directory loses nothing")
			require.Equal(t, kerr.IneligibleReplica.Code, w.alterISR(1, "t", 1, 2).ErrorCode)

			w.assign(2, "alone", dirOf(2, 0), 0) // its log can be read again
			require.Equal(t, int32(2), w.state("alone").leader)
		})
	}
}

// controller.C7
func TestLostReplicaGetsANewIncarnation(t *testing.T) {
	for name, tc := range map[string]struct {
		replicas []int32
		settings []string
		noELR    bool
		prepare  func(w *world)
		want     state
	}{
		"others lead on": {
			replicas: []int32{1, 2, 3}, want: state{leader: 2, isr: []int32{2, 3}, leaderEpoch: 1},
		},
		"below min.insync.replicas it is not eligible either": {
			replicas: []int32{1, 2, 3}, settings: []string{minISRKey, "3"}, want: state{leader: 2, isr: []int32{2, 3}, leaderEpoch: 1},
		},
		"a replica that is behind is better than an empty one": {
			replicas: []int32{1, 2}, settings: []string{uncleanKey, "true"}, prepare: func(w *world) { w.alterISR(1, "t", 1) },
			want: state{leader: 2, isr: []int32{2}, leaderEpoch: 2, isRecovering: true},
		},
		"an empty one is better than none, where that is allowed": {
			replicas: []int32{1}, settings: []string{uncleanKey, "true"},
			want: state{leader: 1, isr: []int32{1}, leaderEpoch: 1, isRecovering: true},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3)
			if tc.noELR {
				w.apply(&metadata.FeatureRecord{Name: metadata.FeatureELRVersion})
			}
			w.create("t", tc.replicas)
			for i := 0; i < len(tc.settings); i += 2 {
				w.set("t", tc.settings[i], tc.settings[i+1])
			}
			if tc.prepare != nil {
				tc.prepare(w)
			}
			was := w.part("t", 0).Incarnation(1)
			w.lose(1, "t")
			now := w.part("t", 0)
			require.Greater(t, now.Incarnation(1), was)
			require.Equal(t, tc.want, w.state("t"))
			for _, r := range tc.replicas[1:] {
				require.Equal(t, was, now.Incarnation(r), "the others stay who they are")
			}

			before := w.v.img
			w.assign(1, "t", model.LostDirectory, was)
			require.Same(t, before, w.v.img, "told twice, renewed once")
		})
	}
}

// The only complete copy of a partition is missing, perhaps because its directory was dropped from log.dirs by mistake. The
// replica is not renewed until an operator gives it up.
func TestTheLastCopyIsWaitedFor(t *testing.T) {
	for name, tc := range map[string]struct {
		replicas []int32
		noELR    bool
		prepare  func(w *world)
		want     state
	}{
		"the only replica": {replicas: []int32{1}, want: state{leader: -1, elr: []int32{1}, last: []int32{1}, leaderEpoch: 1}},
		"the last of two": {
			replicas: []int32{1, 2}, prepare: func(w *world) { w.silence(2); w.silence(1) },
			want: state{leader: -1, elr: []int32{1}, last: []int32{1}, leaderEpoch: 1},
		},
		"without ELR": {
			replicas: []int32{1, 2}, noELR: true, prepare: func(w *world) { w.silence(2); w.silence(1) },
			want: state{leader: -1, isr: []int32{1}, leaderEpoch: 1},
		},
	} {
		setUp := func(t *testing.T) (w *world, incarnation int64) {
			w = newWorld(t, 3)
			if tc.noELR {
				w.apply(&metadata.FeatureRecord{Name: metadata.FeatureELRVersion})
			}
			w.create("t", tc.replicas)
			if tc.prepare != nil {
				tc.prepare(w)
				w.restart(1, 9, true)
			}
			incarnation = w.part("t", 0).Incarnation(1)
			w.lose(1, "t")
			require.Equal(t, incarnation, w.part("t", 0).Incarnation(1))
			require.Equal(t, int32(-1), w.state("t").leader)
			before := w.v.img
			w.lose(1, "t")
			require.Same(t, before, w.v.img, "told twice")
			return w, incarnation
		}
		t.Run(name+", comes back", func(t *testing.T) {
			w, was := setUp(t)
			w.assign(1, "t", dirOf(1, 0), 0)
			require.Equal(t, int32(1), w.state("t").leader)
			require.False(t, w.state("t").isRecovering, "nothing is lost")
			require.Equal(t, was, w.part("t", 0).Incarnation(1))
		})
		t.Run(name+", is given up", func(t *testing.T) {
			w, was := setUp(t)
			require.Equal(t, []answer{{}}, w.elect(uncleanElection, electTopic("t", 0))["t"])
			require.Equal(t, int32(1), w.state("t").leader)
			require.True(t, w.state("t").isRecovering)
			require.Greater(t, w.part("t", 0).Incarnation(1), was, "it leads an empty log")
		})
		if len(tc.replicas) == 1 {
			continue
		}
		t.Run(name+", is given up for another", func(t *testing.T) {
			w, was := setUp(t)
			w.restart(2, 9, true)
			require.Equal(t, int32(-1), w.state("t").leader, "its return elects nobody")
			require.Equal(t, []answer{{}}, w.elect(uncleanElection, electTopic("t", 0))["t"])
			require.Equal(t, int32(2), w.state("t").leader, "a replica that is behind is better than an empty one")
			require.Greater(t, w.part("t", 0).Incarnation(1), was, "it fetches everything anew")
		})
	}
}

func TestAssignReplicasRefusals(t *testing.T) {
	w := newWorld(t, 2)
	w.create("t", []int32{1})
	before := w.v.img
	r := w.assignRequest(1, "t", dirOf(1, 0), 0)
	r.BrokerEpoch++
	require.Equal(t, kerr.StaleBrokerEpoch.Code, ask[*kmsg.AssignReplicasToDirsResponse](w, r).ErrorCode)
	r.BrokerID = 9
	require.Equal(t, kerr.BrokerIDNotRegistered.Code, ask[*kmsg.AssignReplicasToDirsResponse](w, r).ErrorCode)
	for _, tc := range []struct {
		change func(r *kmsg.AssignReplicasToDirsRequest)
		want   *kerr.Error
	}{
		{func(r *kmsg.AssignReplicasToDirsRequest) { r.Directories[0].Topics[0].TopicID = [16]byte{1} }, kerr.UnknownTopicID},
		{func(r *kmsg.AssignReplicasToDirsRequest) { r.Directories[0].Topics[0].Partitions[0].Partition = 4 }, kerr.UnknownTopicOrPartition},
		{func(r *kmsg.AssignReplicasToDirsRequest) { r.BrokerID, r.BrokerEpoch = 2, w.broker(2).Epoch }, kerr.NotLeaderForPartition},
	} {
		r := w.assignRequest(1, "t", dirOf(1, 0), 0)
		tc.change(r)
		resp := ask[*kmsg.AssignReplicasToDirsResponse](w, r)
		require.Zero(t, resp.ErrorCode)
		require.Equal(t, tc.want.Code, resp.Directories[0].Topics[0].Partitions[0].ErrorCode)
	}
	require.Same(t, before, w.v.img)
}
