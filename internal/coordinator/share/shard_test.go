package share

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/coordtest"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
	"github.com/kbroker/kbroker/internal/metadata"
)

var testKey = sharestate.Key{Group: "g", PartitionID: model.PartitionID{Topic: model.UUID{1}}}

// rig is a shard with its log, without a runtime.
type rig struct {
	*testing.T
	rng   *rand.Rand
	now   time.Time
	image *metadata.Image
	shard *shard
	log   []coordinator.Record
	// pruned is the log start of the replica that has deleted most.
	pruned int64
}

func newRig(t *testing.T, seed uint64) *rig {
	img, _, err := metadata.Empty().Apply([]metadata.Record{&metadata.TopicRecord{Name: "t", ID: testKey.Topic}, &metadata.PartitionRecord{TopicID: testKey.Topic,
		State: metadata.Partition{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: []model.UUID{{}}, Incarnations: []int64{1}}}})
	require.NoError(t, err)
	cfg := &config.Config{ShareCoordinator: config.ShareCoordinator{UpdatesPerSnapshot: int32(seed % 8), ColdSnapshotInterval: time.Minute}}
	r := &rig{T: t, rng: rand.New(rand.NewPCG(seed, 3)), now: time.Unix(1, 0), image: img}
	r.shard = newShard(func() *config.Config { return cfg }, func() *metadata.Image { return r.image })
	return r
}

func (r *rig) append(records []coordinator.Record) {
	for _, rec := range records {
		require.NoError(r, r.shard.Replay(coordinator.Position{Offset: int64(len(r.log))}, rec))
		r.log = append(r.log, rec)
	}
}

func (r *rig) do(op kmsg.Key, key sharestate.Key, in sharestate.State) (sharestate.State, error) {
	records, out, err := r.shard.serve(r.now, op, key, in)
	r.append(records)
	return out, err
}

func (r *rig) prune() {
	r.append(r.shard.refresh(r.now))
	r.pruned = max(r.pruned, r.shard.firstNeeded())
}

// failOver loads the log of a replica that may lag behind in pruning (share.H4).
func (r *rig) failOver() {
	next := newShard(r.shard.config, r.shard.image)
	for offset := max(r.pruned-r.rng.Int64N(3)*r.rng.Int64N(20), 0); offset < int64(len(r.log)); offset++ {
		require.NoError(r, next.Replay(coordinator.Position{Offset: offset}, r.log[offset]))
	}
	require.Equal(r, r.shard.states, next.states)
	r.shard = next
}

func TestReplayIsTheSameWhateverWasPruned(t *testing.T) {
	for seed := range uint64(24) {
		r := newRig(t, seed)
		for step := range int32(400) {
			key, first := testKey, int64(step)+r.rng.Int64N(50)
			key.Group, r.now = fmt.Sprint(r.rng.IntN(1+r.rng.IntN(5))), r.now.Add(time.Second)
			in, _ := r.do(sharestate.Summarize, key, sharestate.State{})
			in.LeaderEpoch, in.StartOffset = step/50, int64(step)
			in.StateBatches = []sharestate.Batch{{FirstOffset: first, LastOffset: first + 9, DeliveryState: sharestate.DeliveryState(2 * r.rng.IntN(3)), DeliveryCount: 1}}
			switch n := r.rng.IntN(20); n {
			case 0:
				r.prune()
			case 1, 2:
				r.failOver()
			default: // Refusals are part of the history.
				_, _ = r.do([]kmsg.Key{sharestate.Delete, sharestate.Initialize, sharestate.Initialize, sharestate.Read, sharestate.Read, sharestate.Read, sharestate.Write}[min(n-3, 6)], key, in)
			}
		}
		for range 6 {
			r.now = r.now.Add(time.Hour)
			r.prune()
		}
		require.LessOrEqual(t, len(r.log)-int(r.pruned), 2*len(r.shard.states))
		require.Empty(t, r.shard.refresh(r.now.Add(time.Hour)), "an idle shard writes nothing")
		r.image = metadata.Empty()
		r.prune()
		require.Empty(t, r.shard.states, "the topic is deleted")
	}
}

func TestRecordsOfApacheKafkaAreReadAndWrittenAlike(t *testing.T) {
	for _, rec := range coordtest.QuotedRecords(t, "testdata/kafka-4.4.0.txt") {
		key, v, err := decode(rec)
		require.NoError(t, err)
		if rec.Value == nil {
			require.Equal(t, rec, tombstone(key))
			continue
		}
		require.Equal(t, rec, v.record(key))
		for n := range len(rec.Value) {
			_, _, err := decode(coordinator.Record{Key: rec.Key, Value: rec.Value[:n]})
			require.Error(t, err)
		}
	}
}

// share.H3
func TestLeaderOfADeletedGroupCannotWriteToItsSuccessor(t *testing.T) {
	r, state := newRig(t, 1), sharestate.State{StateEpoch: 2}
	for _, op := range []kmsg.Key{sharestate.Initialize, sharestate.Read, sharestate.Write, sharestate.Delete, sharestate.Initialize} {
		_, err := r.do(op, testKey, state)
		require.NoError(t, err)
	}
	_, err := r.do(sharestate.Write, testKey, state)
	require.ErrorIs(t, err, kerr.FencedStateEpoch)
}
