package group

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
	"github.com/kbroker/kbroker/internal/coordinator/group/offsets"
	"github.com/kbroker/kbroker/internal/coordinator/group/streams"
	"github.com/kbroker/kbroker/test/long"
)

// streamsHeartbeat returns a request for group g. Each of the topics t and u has a subtopology of its name. That of t is
// stateful, with t as its changelog.
func streamsHeartbeat(member, process string, epoch int32) *kmsg.StreamsGroupHeartbeatRequest {
	none := []kmsg.TaskIDs{}
	r := &kmsg.StreamsGroupHeartbeatRequest{Version: 1, Group: "g", MemberID: member, MemberEpoch: epoch, ProcessID: &process,
		RebalanceTimeoutMillis: int32(simRebalance.Milliseconds()), ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		UserEndpoint: &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: process + ".invalid"}}
	if epoch == modern.JoinEpoch {
		r.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "u", SourceTopics: []string{"u"}},
			{SubtopologyID: "t", SourceTopics: []string{"t"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "t"}}},
		}}
	}
	return r
}

func taskNames(lists []kmsg.TaskIDs) (names []string) {
	for _, ids := range lists {
		for _, p := range ids.Partitions {
			names = append(names, fmt.Sprint(ids.SubtopologyID, p))
		}
	}
	return names
}

// streamsBeat sends a heartbeat without tasks, and checks the epoch, the active and standby tasks, and the status codes.
func (l *lab) streamsBeat(member string, epoch int32, want string) *kmsg.StreamsGroupHeartbeatResponse {
	l.t.Helper()
	r := l.request(identity.Caller{}, streamsHeartbeat(member, member, epoch)).(*kmsg.StreamsGroupHeartbeatResponse)
	got := fmt.Sprint(r.MemberEpoch, taskNames(r.ActiveTasks), taskNames(r.StandbyTasks))
	for _, s := range r.Status {
		got += fmt.Sprint(" status ", s.StatusCode)
	}
	require.Equal(l.t, want, got, text(r.ErrorMessage))
	return r
}

// Dynamic keys: streams.initial.rebalance.delay.ms, streams.assignment.interval.ms, group.streams.assignment.interval.ms
// Dynamic keys: streams.num.standby.replicas, streams.rack.aware.assignment.tags, streams.session.timeout.ms
// Dynamic keys: streams.heartbeat.interval.ms, streams.task.offset.interval.ms, streams.acceptable.recovery.lag
func TestStreamsGroupConfigs(t *testing.T) {
	inLab(t, func(l *lab) {
		l.setGroupConfig("streams.initial.rebalance.delay.ms", "5000")
		l.streamsBeat("A", 0, "1 [] [] status 5")
		time.Sleep(4 * time.Second)
		l.streamsBeat("B", 0, "1 [] [] status 5")
		time.Sleep(time.Second)
		l.streamsBeat("A", 1, "3 [t0 u0] []")
		l.setGroupConfig("streams.num.standby.replicas", "1")
		l.streamsBeat("A", 3, "3 [] [] status 5") // The old tasks are not repeated just before the new ones.
		l.setBrokerConfig("group.streams.assignment.interval.ms", "0")
		l.streamsBeat("A", 3, "4 [t0 u0] [t1]")
		for key, value := range map[string]string{"assignment.interval.ms": "1", "rack.aware.assignment.tags": "zone", "session.timeout.ms": "60000",
			"heartbeat.interval.ms": "6000", "task.offset.interval.ms": "20000", "acceptable.recovery.lag": "7"} {
			l.setGroupConfig("streams."+key, value)
		}
		r := l.streamsBeat("A", 4, "4 [] [] status 5 status 6")
		require.Equal(l.t, "6000 20000 7", fmt.Sprint(r.HeartbeatIntervalMillis, r.TaskOffsetIntervalMillis, r.AcceptableRecoveryLag))
		time.Sleep(59 * time.Second)
		l.streamsBeat("A", 4, "6 [t0 t1 u0 u1] [] status 6")
	})
}

// streams.N10. KAFKA-20254: the offsets of a former classic group precede the group's records in the log.
func TestStreamsGroupFollowsItsTopics(t *testing.T) {
	inLab(t, func(l *lab) {
		l.commitOffset(5)
		l.streamsBeat("A", 0, "2 [t0 t1 u0 u1] []")
		l.co.ImageChanged(l.deleteTopic("u"))
		before := l.streamsBeat("A", 2, "3 [] [] status 1").EndpointInformationEpoch
		l.elect()
		l.is("streams NotReady")
		require.Greater(l.t, l.streamsBeat("A", 3, "3 [] [] status 1").EndpointInformationEpoch, before)
		l.co.ImageChanged(l.apply(topicRecords("u", topicID("u2"), 0, 1)...))
		l.streamsBeat("A", 3, "4 [t0 t1 u0] []")
		require.Equal(l.t, "ok 5 0s", l.fetchOffset(true))
	}, func(o *Options) {
		o.Config().StreamsGroups.InitialRebalanceDelay, o.Config().StreamsGroups.AssignmentInterval = 0, 0
	})
}

// streams.N12.
// Dynamic keys: streams.num.warmup.replicas
func TestStatefulTaskMovesAfterItsWarmup(t *testing.T) {
	for name, end := range map[string]struct {
		endOffset int64
		prepare   func(*lab)
	}{
		"caught up":         {10_005, func(*lab) {}},
		"a new coordinator": {10_005, func(l *lab) { l.elect() }},
		"switched off":      {10_006, func(l *lab) { l.setGroupConfig("streams.num.warmup.replicas", "0") }},
		"no lag reported":   {math.MaxInt64, func(*lab) { time.Sleep(20 * time.Second) }},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				report := func(epoch int32, endOffset int64) string {
					req := streamsHeartbeat("B", "B", epoch)
					req.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "t", Partition: 1, Offset: 5}}
					req.TaskEndOffsets = []kmsg.TaskOffset{{SubtopologyID: "t", Partition: 1, Offset: endOffset}}
					r := l.request(identity.Caller{}, req).(*kmsg.StreamsGroupHeartbeatResponse)
					return fmt.Sprint(r.MemberEpoch, taskNames(r.ActiveTasks), taskNames(r.WarmupTasks))
				}
				l.streamsBeat("A", 0, "2 [t0 t1 u0 u1] []")
				require.Equal(l.t, "2 [] []", report(0, math.MaxInt64), "the changelogs are measured first")
				require.Equal(l.t, "3 [] [t1]", report(2, math.MaxInt64))
				l.streamsBeat("A", 2, "3 [t0 t1 u0] []")
				require.Equal(l.t, "3 [u1] [t1]", report(3, 10_006))
				end.prepare(l)
				require.Equal(l.t, "4 [u1] [t1]", report(3, end.endOffset), "the warm-up stays until A has let go")
				l.streamsBeat("A", 3, "4 [t0 u0] []")
				require.Equal(l.t, "4 [t1 u1] []", report(4, end.endOffset))
			}, func(o *Options) {
				g := &o.Config().StreamsGroups
				g.InitialRebalanceDelay, g.AssignmentInterval, g.SessionTimeout = 0, 0, time.Hour
			})
		})
	}
}

// streamsThread is what a simulated member of a streams group runs, by role.
type streamsThread struct {
	process     string
	told, owned [3][]kmsg.TaskIDs
}

func (w *world) stepStreams(c *simClient) {
	t := &c.thread
	if c.epoch == modern.JoinEpoch {
		t.told, t.owned = [3][]kmsg.TaskIDs{}, [3][]kmsg.TaskIDs{}
	} else if !w.fault(2) {
		t.owned = t.told
	}
	req := streamsHeartbeat(c.id, t.process, c.epoch)
	req.InstanceID, req.ActiveTasks, req.StandbyTasks = modern.OrNil(c.instance), append(req.ActiveTasks, t.owned[0]...), append(req.StandbyTasks, t.owned[1]...)
	req.WarmupTasks, req.TaskEndOffsets = append(req.WarmupTasks, t.owned[2]...), []kmsg.TaskOffset{}
	for _, ids := range t.owned[2] {
		for _, p := range ids.Partitions {
			if w.seen["warm-up"]++; !w.fault(2) {
				req.TaskEndOffsets = append(req.TaskEndOffsets, kmsg.TaskOffset{SubtopologyID: ids.SubtopologyID, Partition: p})
			}
		}
	}
	h, err := streams.NewHeartbeat(identity.Caller{}, req)
	require.NoError(w.t, err)
	r, a, err := w.shard.streamsHeartbeat(w.now, h)
	require.NotErrorIs(w.t, err, kerr.InvalidRequest)
	if err = cmp.Or(err, w.run(r)); err == nil && a.Measurement != nil && !w.fault(8) {
		w.measure(a.Measurement)
	}
	if w.failed(c, err) {
		return
	}
	if c.epoch = a.Response.MemberEpoch; a.Response.ActiveTasks != nil {
		t.told = [3][]kmsg.TaskIDs{a.Response.ActiveTasks, a.Response.StandbyTasks, a.Response.WarmupTasks}
		for role, told := range t.told {
			t.owned[role] = slices.Concat(t.owned[role], told)
		}
	}
	w.taskHolders()
}

// measure finds some changelogs empty, and gets no answer for the others.
func (w *world) measure(m *streams.Measurement) {
	m.Run(func(partitions []model.TopicPartition) map[model.TopicPartition]int64 {
		ends := map[model.TopicPartition]int64{}
		for _, p := range partitions {
			if w.rng.IntN(3) == 0 {
				ends[p] = 0
			}
		}
		return ends
	})
	w.run(w.shard.streams.Measured(w.now, m))
}

// taskHolders checks streams.N9, and returns the member behind each "t0 active" and "t0 in PROCESS".
func (w *world) taskHolders() map[string]string {
	holders := map[string]string{}
	for _, c := range w.clients {
		if g := w.shard.streams.(*streams.Groups).Table["g"]; g == nil || g.Members[c.id] == nil || c.epoch <= 0 {
			continue
		}
		for place, tasks := range map[string][]kmsg.TaskIDs{" active": c.thread.owned[0], " in " + c.thread.process: slices.Concat(c.thread.owned[:]...)} {
			for _, task := range taskNames(tasks) {
				if holders[task+place] = cmp.Or(holders[task+place], c.id); holders[task+place] != c.id {
					w.t.Fatalf("%s has two holders\n%s", task+place, w.shard.dumpModern())
				}
			}
		}
	}
	return holders
}

// The faults are those of TestConsumerGroupSimulation (modern.N1-N3, modern.N5, streams.N9).
func TestStreamsGroupSimulation(t *testing.T) {
	long.Test(t)
	seen := simulate(t, func(w *world) *simClient {
		if w.shard.find("g") == nil {
			w.run(coordinator.Result{Records: []coordinator.Record{(&offsets.Value{ExpireMs: offsets.NoExpiry}).Record(offsets.Key{Group: "g", Topic: "v"}, kind.LatestVersions)}})
		}
		return &simClient{step: (*world).stepStreams, id: w.newID("m"), instance: []string{"", w.newID("i")}[w.rng.IntN(2)],
			thread: streamsThread{process: fmt.Sprint(w.rng.IntN(3))}}
	}, func(w *world) {
		processes := map[string]bool{}
		for _, c := range w.clients {
			processes[c.thread.process] = true
		}
		if len(processes) > 0 {
			require.Equal(w.t, "Stable", w.shard.find("g").Listing().GroupState)
			standbys := min(1, len(processes)-1) * len(w.partitionsOf("t"))
			require.Len(w.t, w.taskHolders(), 2*len(w.partitionsOf("t", "u"))+standbys)
		}
	})
	require.Positive(t, seen["conversion to streams"])
	require.Positive(t, seen["partial append"])
	require.Positive(t, seen["warm-up"])
}
