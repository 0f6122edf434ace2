package share

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/coordtest"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
	"github.com/kbroker/kbroker/internal/metadata"
)

// history drives one share group without a runtime. Appends, jobs and coordinators fail at random.
type history struct {
	*testing.T
	rng    *rand.Rand
	now    time.Time
	image  *metadata.Image
	cfg    *config.Config
	groups *Groups
	log    []coordinator.Record
	faulty bool
	epochs map[string]int32
	job    *Job
	// states stands in for the share coordinator. It holds the state epochs.
	states map[model.PartitionID]int32
}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{T: t, rng: rand.New(rand.NewPCG(seed, 4)), now: time.Unix(1, 0), image: metadata.Empty(), epochs: map[string]int32{}, states: map[model.PartitionID]int32{},
		cfg: &config.Config{ShareGroups: config.ShareGroups{MaxSize: 10, SessionTimeout: 30 * time.Second, AssignmentInterval: 2 * time.Second}}}
	h.addPartition("a")
	h.load()
	return h
}

func (h *history) fault(oneIn int) bool { return h.faulty && h.rng.IntN(oneIn) == 0 }

func (h *history) addPartition(name string) {
	p := &metadata.PartitionRecord{TopicID: model.UUID{name[0]},
		State: metadata.Partition{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: []model.UUID{{}}, Incarnations: []int64{1}}}
	records := []metadata.Record{&metadata.TopicRecord{Name: name, ID: p.TopicID}, p}
	if t := h.image.Topic(name); t != nil {
		p.Index, records = int32(len(t.Partitions)), records[1:]
	}
	var err error
	h.image, _, err = h.image.Apply(records)
	require.NoError(h, err)
}

func (h *history) load() {
	h.groups = New(&kind.Env{Timers: &coordinator.Timers{}, Logger: zap.NewNop(), Config: func() *config.Config { return h.cfg },
		Image: func() *metadata.Image { return h.image }, HighWatermark: func() int64 { return math.MaxInt64 }}, &modern.Stats{}).(*Groups)
	h.replay(h.log)
	h.groups.Loaded(h.now)
}

func (h *history) replay(records []coordinator.Record) {
	for _, r := range records {
		_, err := h.groups.Replay(coordinator.Position{}, r)
		require.NoError(h, err)
	}
}

func (h *history) run(r coordinator.Result, job *Job, err error) bool {
	if err == nil && h.fault(10) {
		err = kerr.NotEnoughReplicas
	}
	if err == nil {
		h.replay(r.Records)
		h.log, h.job = append(h.log, r.Records...), cmp.Or(job, h.job)
	}
	if r.Then != nil {
		r.Then(h.now, err)
	}
	return err == nil
}

func (h *history) heartbeat(id string, epoch int32, topics ...string) {
	req, err := NewHeartbeat(identity.Caller{}, &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: id, MemberEpoch: epoch, SubscribedTopicNames: topics})
	require.NoError(h, err)
	var resp kmsg.ShareGroupHeartbeatResponse
	if h.epochs[id] = 0; h.run(h.groups.Heartbeat(h.now, req, &resp)) && epoch >= 0 {
		h.epochs[id] = resp.MemberEpoch
		for _, u := range h.groups.Table["g"].Members[id].Assigned.Units() {
			require.NotZero(h, h.states[u], "group/share.H13")
		}
	}
}

func (h *history) finishJob() {
	if h.job == nil {
		return
	}
	answers := slices.Clone(h.job.Entries)
	for i, e := range answers {
		if h.fault(10) {
			if answers[i].Err = kerr.CoordinatorNotAvailable; h.fault(2) {
				continue
			}
		}
		if h.job.Op == sharestate.Delete {
			delete(h.states, e.PartitionID)
		} else {
			require.Greater(h, e.StateEpoch, h.states[e.PartitionID], "group/share.H15")
			h.states[e.PartitionID] = e.StateEpoch
		}
	}
	r, err := h.groups.Finish(h.now, h.job, answers)
	h.job = nil
	h.run(r, nil, err)
}

func (h *history) dump() string {
	described, exists := h.groups.Describe("g")
	g := h.groups.findOrNew("g")
	text := fmt.Sprint(exists, described, g.states, g.topicsHash, g.topics)
	for _, m := range g.SortedMembers() {
		text += fmt.Sprint(m.Target.Units(), m.PreviousEpoch)
	}
	return text
}

// compactAndLoad removes some superseded records, and some tombstones that have nothing before them.
func (h *history) compactAndLoad() {
	left, kept, live := map[string]int{}, map[string]bool{}, h.dump()
	for _, r := range h.log {
		left[string(r.Key)]++
	}
	h.log = slices.DeleteFunc(h.log, func(r coordinator.Record) bool {
		key := string(r.Key)
		left[key]--
		remove := (left[key] > 0 || r.Value == nil && !kept[key]) && h.fault(2)
		kept[key] = kept[key] || !remove
		return remove
	})
	h.load()
	require.Equal(h, live, h.dump())
	h.finishJob()
}

func (h *history) administer() {
	for _, id := range lists.SortedKeys(h.epochs) {
		h.heartbeat(id, modern.LeaveEpoch)
	}
	if h.fault(2) {
		h.run(h.groups.AlterOffsets(h.now, "g", []sharestate.Entry{NewEntry(model.UUID{'a'}, 0, 5)}))
		return
	}
	h.run(h.groups.DeleteOffsets(h.now, "g", func(string) bool { return true }))
	h.finishJob()
	if g := h.groups.Find("g"); g != nil && g.IsEmpty() && !h.groups.HasState("g") {
		require.Empty(h, h.states, "group/share.H14")
		h.run(coordinator.Result{Records: g.Tombstones()}, nil, nil)
	}
}

func (h *history) step() {
	h.now = h.now.Add(time.Second)
	if timer := h.groups.Env.Timers.Pop(h.now); timer != nil {
		h.run(timer.Fire(h.now), nil, nil)
	}
	switch id, n := fmt.Sprint(h.rng.IntN(4)), h.rng.IntN(30); {
	case n == 0:
		h.addPartition([]string{"a", "b"}[h.rng.IntN(2)])
		h.groups.TopicsChanged()
	case n == 1:
		h.administer()
	case n < 5:
		h.compactAndLoad()
	case n < 14:
		h.finishJob()
	case n < 17 || h.epochs[id] == 0:
		h.heartbeat(id, h.epochs[id], [][]string{{"a"}, {"b"}, {"a", "b"}}[h.rng.IntN(3)]...)
	default:
		h.heartbeat(id, h.epochs[id])
	}
	require.NoError(h, h.groups.CheckInvariants())
}

func TestReplayIsTheSameWhateverCompactionHasLeft(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := newHistory(t, seed)
			h.faulty = true
			for range 300 {
				h.step()
			}
			h.faulty = false
			for range 4 {
				h.finishJob()
				h.now = h.now.Add(5 * time.Second)
				for _, id := range lists.SortedKeys(h.epochs) {
					h.heartbeat(id, modern.JoinEpoch, "a")
				}
			}
			for i := range h.image.Topic("a").Partitions {
				require.NotEmpty(t, h.groups.Table["g"].Holders(unit{Topic: model.UUID{'a'}, Partition: int32(i)}), "every partition is read in the end")
			}
		})
	}
}

func TestRecordsOfApacheKafkaAreReadAndWrittenAlike(t *testing.T) {
	h := newHistory(t, 0)
	for _, rec := range coordtest.QuotedRecords(t, "testdata/kafka-4.4.0.txt") {
		key := kbin.Reader{Src: rec.Key}
		recordType, id, name := key.Int16(), key.String(), key.String()
		if !h.groups.Owns(recordType) {
			continue
		}
		if h.replay([]coordinator.Record{rec}); rec.Value == nil || recordType == schema.Types.TargetEpoch {
			continue
		}
		read, g := h.groups.Table[id], newGroup(h.groups.Host, id)
		r, err := g.Change(h.now, func() error {
			switch m := read.Members[name]; recordType {
			case schema.Types.Metadata:
				g.SetMetadata(name, m.Metadata)
			case schema.Types.Target:
				g.SetTarget(name, m.Target)
			case schema.Types.Current:
				g.SetCurrent(name, m.Current)
			case groupRecord:
				g.Write(recordType, "", (&groupValue{read.Epoch, read.topicsHash}).layout)
			default:
				g.Write(recordType, "", read.states.layout)
			}
			return nil
		})
		require.NoError(t, err)
		require.Equal(t, []coordinator.Record{rec}, r.Records)
	}
	require.Equal(t, []string{"committed", "dead"}, lists.SortedKeys(h.groups.Table))
}

// group/share.H16. The epochs are those of Kafka 4.4.0.
func TestInitializedPartitionsJoinTheEpochThatAwaitsTheAssignor(t *testing.T) {
	h := newHistory(t, 0)
	h.heartbeat("m", modern.JoinEpoch, "b")
	require.EqualValues(t, 2, h.epochs["m"])
	h.addPartition("b")
	h.groups.TopicsChanged()
	for range 3 {
		h.now = h.now.Add(time.Second)
		h.heartbeat("m", h.epochs["m"])
		h.finishJob()
	}
	require.EqualValues(t, 3, h.epochs["m"])
	require.Len(t, h.groups.Table["g"].Members["m"].Assigned, 1)
}

// group/share.H15, group/share.H16
func TestFailingInitializationsRaiseNoMemberEpoch(t *testing.T) {
	h := newHistory(t, 0)
	h.heartbeat("m", modern.JoinEpoch, "a")
	for range 5 {
		failed, answers := h.job, slices.Clone(h.job.Entries)
		answers[0].Err = kerr.CoordinatorNotAvailable
		r, err := h.groups.Finish(h.now, failed, answers)
		require.True(t, h.run(r, nil, err))
		h.now = h.now.Add(5 * time.Second)
		h.heartbeat("m", 2)
		require.EqualValues(t, 2, h.epochs["m"])
		require.Greater(t, h.job.Entries[0].StateEpoch, failed.Entries[0].StateEpoch)
	}
	h.heartbeat("other", modern.JoinEpoch, "a")
	require.Greater(t, h.epochs["other"], h.epochs["m"], "a new member still makes the assignor run")
	h.finishJob()
	h.now = h.now.Add(5 * time.Second)
	h.heartbeat("m", 2)
	require.Len(t, h.groups.Table["g"].Members["m"].Assigned, 1)
}

// As in Kafka 4.4.0, the member that notices the deletion does not wait for the assignor.
func TestDeletedTopicLeavesTheAssignmentAtOnce(t *testing.T) {
	h := newHistory(t, 0)
	h.heartbeat("m", modern.JoinEpoch, "a")
	h.finishJob()
	h.now = h.now.Add(5 * time.Second)
	h.heartbeat("m", 2)
	require.Len(t, h.groups.Table["g"].Members["m"].Assigned, 1)
	var err error
	h.image, _, err = h.image.Apply([]metadata.Record{&metadata.RemoveTopicRecord{ID: model.UUID{'a'}}})
	require.NoError(t, err)
	h.groups.TopicsChanged()
	h.heartbeat("m", 3)
	require.EqualValues(t, 3, h.epochs["m"])
	require.Empty(t, h.groups.Table["g"].Members["m"].Assigned)
}
