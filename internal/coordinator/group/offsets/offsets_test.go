package offsets

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/metadata"
)

func TestEveryValueVersionIsRead(t *testing.T) {
	for version, want := range map[int16]Value{
		0: {Offset: 5, LeaderEpoch: -1, Metadata: "m", CommitMs: 1000, ExpireMs: NoExpiry},
		1: {Offset: 5, LeaderEpoch: -1, Metadata: "m", CommitMs: 1000, ExpireMs: 2000},
		2: {Offset: 5, LeaderEpoch: -1, Metadata: "m", CommitMs: 1000, ExpireMs: NoExpiry},
		3: {Offset: 5, LeaderEpoch: 9, Metadata: "m", CommitMs: 1000, ExpireMs: NoExpiry},
		4: {Offset: 5, LeaderEpoch: 9, Metadata: "m", CommitMs: 1000, ExpireMs: NoExpiry, TopicID: model.UUID{1}},
	} {
		v := kmsg.OffsetCommitValue{Version: version, Offset: 5, LeaderEpoch: 9, Metadata: "m", CommitTimestamp: 1000, ExpireTimestamp: 2000, TopicID: model.UUID{1}}
		got, err := DecodeValue(v.AppendTo(nil))
		require.NoError(t, err)
		require.Equal(t, want, got, "offset value version %d", version)
	}
	for _, bad := range [][]byte{nil, {0}, {0, 5}, {0xff, 0xff}, {0, 4, 0, 0}} {
		_, err := DecodeValue(bad)
		require.ErrorIs(t, err, coordinator.ErrRecord)
	}
	_, err := DecodeKey([]byte{0, 1, 0, 9, 'x'})
	require.ErrorIs(t, err, coordinator.ErrRecord)
}

func TestMetadataLengthIsJavas(t *testing.T) {
	require.Equal(t, 3, utf16Len("a😀"))
	require.Equal(t, 5, utf16Len("grüße"))
}

// offsets.G7: the undo log gives the same answer as a store that has replayed only the records below the high watermark.
func TestFetchShowsTheStateAtTheHighWatermark(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var hw int64
	env := &kind.Env{Image: metadata.Empty, HighWatermark: func() int64 { return hw }}
	live, committed := NewStore(env, &Stats{}), NewStore(env, &Stats{})
	live.Loaded()
	var log []func(*Store)
	for end := range int64(2000) {
		k := Key{fmt.Sprint(rng.IntN(2)), fmt.Sprint(rng.IntN(2)), rng.Int32N(3)}
		at, action := coordinator.Position{Offset: end, ProducerID: rng.Int64N(2), Transactional: rng.IntN(3) == 0}, rng.IntN(8)
		log = append(log, func(s *Store) {
			switch action {
			case 0, 1:
				s.ReplayMarker(at, action == 0)
			case 2, 3:
				s.Replay(at, k.Tombstone())
			default:
				s.Replay(at, (&Value{Offset: end, ExpireMs: NoExpiry}).Record(k, kind.LatestVersions))
			}
		})
		log[end](live)
		for to := end + 1 - rng.Int64N(60); hw < to; hw++ {
			log[hw](committed)
		}
		r, got, _ := live.Fetch(nil, &kmsg.OffsetFetchRequestGroup{Group: k.Group}, false)
		_, want, _ := committed.Fetch(nil, &kmsg.OffsetFetchRequestGroup{Group: k.Group}, false)
		require.Equal(t, want, got)
		require.True(t, r.SkipCommitWait)
	}
	hw = int64(len(log))
	live.TrimUndo()
	require.Empty(t, live.undo)
	live.Unloaded()
	require.Equal(t, [2]int64{}, [2]int64{live.stats.Offsets.Load(), live.stats.Pending.Load()})
}
