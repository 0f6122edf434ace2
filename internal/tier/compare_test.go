package tier

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/tier/scan"
	"github.com/kbroker/kbroker/protocol/record"
)

// The twin has the offsets and the leader epoch of the tier, but its records were written at another time.
func TestReplicaKeepsBatchesThatTheTierDoesNotHave(t *testing.T) {
	for _, leads := range []bool{false, true} {
		run(t, "", func(r *rig) {
			r.elect(Leadership{Epoch: 1})
			r.write(1)
			twin := r.twin("")
			defer twin.stop()
			r.write(2)
			time.Sleep(time.Second)
			twin.epoch = 1
			twin.write(3)
			if leads {
				twin.elect(Leadership{Epoch: 2})
			}
			twin.configure("local.retention.bytes=0")
			settle()
			require.LessOrEqual(t, twin.log.LocalStart(), int64(2))
			require.EqualValues(t, 6, r.stored().End)
			require.Contains(t, twin.problems(), "tier-conflict")
		})
	}
}

func TestFollowerThatRollsElsewhereDownloadsOnlyFooters(t *testing.T) {
	run(t, "", func(r *rig) {
		follower := r.twin("")
		defer follower.stop()
		r.elect(Leadership{})
		r.write(3)
		for range 2 {
			for range 3 {
				follower.append(record.Options{})
			}
			follower.seal()
		}
		follower.configure("local.retention.bytes=0")
		settle()
		require.EqualValues(t, 6, follower.log.LocalStart())
		require.Equal(t, 1+len(r.stored().Objects), follower.store.Counts().Gets, "the manifest and the footers")
	})
}

func TestCompactedBatchesAreComparedByTheirCommonRecords(t *testing.T) {
	batch := func(codec record.Codec, value string) record.Batch {
		b := record.NewBuilder(record.Options{Codec: codec})
		b.Add(1, []byte("key"), []byte(value))
		built, err := b.Finish()
		require.NoError(t, err)
		return built
	}
	decoder, own := record.NewDecoder(1<<10), batch(0, "own")
	require.True(t, sameBatch(own, batch(record.Snappy, "own"), decoder))
	require.True(t, sameBatch(own, record.AppendRemnant(nil, own, false), decoder))
	require.False(t, sameBatch(own, batch(0, "new"), decoder))

	later := record.NewBuilder(record.Options{})
	later.Add(2, []byte("key"), nil)
	other, err := later.Finish()
	require.NoError(t, err)
	require.False(t, sameBatch(own, record.AppendRemnant(nil, other, false), decoder), "only the time is left to tell them apart")
}

func TestMissingObjectIsRepairedOnlyFromItsOwnHistory(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Second} {
		run(t, "", func(r *rig) {
			r.elect(Leadership{Epoch: 1})
			r.write(1)
			twin := r.twin("")
			defer twin.stop()
			r.write(1)
			r.Follow()
			time.Sleep(delay) // Without it, the two write the same bytes.
			twin.epoch = 1
			twin.write(2)
			require.NoError(t, r.bucket.Delete(t.Context(), []string{r.stored().Objects[1].Key(testID)}))
			twin.elect(Leadership{Epoch: 2})
			twin.configure("local.retention.bytes=0")
			settle()
			if delay == 0 {
				require.Equal(t, []int64{0, 6, 6}, twin.offsets())
				twin.requireWhole(6)
				return
			}
			require.Equal(t, []int64{0, 0, 4}, twin.offsets())
			require.Contains(t, twin.problems(), "tier-conflict")
		})
	}
}

// A disk and the tier remove a marker at different times.
func TestPlaceholderStandsForItsMarker(t *testing.T) {
	run(t, "", func(r *rig) {
		r.elect(Leadership{})
		_, err := r.log.AppendMarker(model.Marker{ProducerID: 7, Commit: true}, 0)
		require.NoError(t, err)
		marker, _, err := r.log.ReadVerified(0, 1, scan.ReadBytes)
		require.NoError(t, err)
		placeholder, decoder := record.AppendPlaceholder(nil, marker), record.NewDecoder(1<<10)
		require.True(t, sameBatch(marker, placeholder, decoder))
		require.True(t, sameBatch(placeholder, marker, decoder))
	})
}
