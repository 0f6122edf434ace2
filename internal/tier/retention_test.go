package tier

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/removal"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol/record"
)

// The tier has been emptied, and the leader changes before a fetch has brought the new log start to its successor.
func TestNewLeaderSetsNothingAsideThatRetentionWouldDelete(t *testing.T) {
	for configs, setAside := range map[string]int64{
		"retention.ms=3600000":                        0,
		"retention.ms=36000000":                       4,
		"retention.ms=-1":                             4,
		"retention.bytes=1":                           0,
		"retention.bytes=100000":                      4,
		"retention.ms=3600000 cleanup.policy=compact": 4,
	} {
		run(t, "", func(original *rig) {
			original.elect(Leadership{})
			original.write(2)
			r := original.twin("")
			defer r.stop()
			r.store.SetAway(true)
			time.Sleep(2 * time.Hour)
			original.expireTier()

			r.elect(Leadership{})
			r.write(1)
			r.Follow()
			r.configure(configs)
			r.store.SetAway(false)
			r.elect(Leadership{Epoch: 2})
			settle()
			require.Equal(r, setAside, r.setAside.Load(), configs)
			require.GreaterOrEqual(r, r.log.LogStartOffset(), int64(4), configs)
		})
	}
}

// The empty tier begins at offset 4, inside a segment with two large records below that offset and two small ones from it on. So half of
// the segment's offsets stay, but far fewer than half of its bytes.
func TestRecordsBelowAnEmptyTierDoNotCountTowardsRetentionBytes(t *testing.T) {
	for laterSegments, setAside := range map[int]int64{0: 4, 4: 0} {
		run(t, "", func(original *rig) {
			original.elect(Leadership{})
			original.write(1)
			r := original.twin("")
			defer r.stop()
			r.store.SetAway(true)
			original.write(1)
			original.expireTier()

			r.elect(Leadership{})
			r.appendTwo(time.Now().UnixMilli(), make([]byte, 1000))
			r.write(1 + laterSegments)
			require.EqualValues(r, 2, segmentAt(r.log, 4).Base())
			r.Follow()
			r.configure("retention.bytes=500")
			r.store.SetAway(false)
			r.elect(Leadership{Epoch: 2})
			settle()
			require.Equal(r, setAside, r.setAside.Load(), "%d later segments", laterSegments)
			require.GreaterOrEqual(r, r.log.LogStartOffset(), int64(4))
		})
	}
}

func (r *rig) writeWithoutTimestamps() {
	r.appendTwo(-1, []byte("none"))
	r.seal()
}

func (r *rig) appendTwo(timestamp int64, value []byte) {
	for range 2 {
		b := record.NewBuilder(record.Options{})
		b.Add(timestamp, nil, value)
		batch, err := b.Finish()
		require.NoError(r, err)
		_, err = r.log.AppendAsLeader(batch, r.epoch, partition.AppendOptions{ProduceVersion: 9, OnlyReplica: true})
		require.NoError(r, err)
	}
}

// Offsets 0 and 1 are two hours old. Offsets 2 and 3 are new, have no timestamps, and were never in the tier.
func TestNewRecordsWithoutTimestampsAreSetAside(t *testing.T) {
	run(t, "", func(original *rig) {
		original.elect(Leadership{})
		original.write(1)
		r := original.twin("")
		defer r.stop()
		r.store.SetAway(true)
		original.write(1)
		time.Sleep(2 * time.Hour)
		original.expireTier()

		r.elect(Leadership{})
		r.writeWithoutTimestamps()
		r.Follow()
		r.configure("retention.ms=3600000")
		control := r.twin("retention.ms=3600000")
		defer control.stop()
		_, err := control.log.By(removal.Retention(true)).Retain(time.Now())
		require.NoError(r, err)
		require.EqualValues(r, 2, control.log.LogStartOffset(), "ordinary retention")

		r.store.SetAway(false)
		r.elect(Leadership{Epoch: 2})
		settle()
		require.EqualValues(r, 4, r.log.LogStartOffset())
		require.EqualValues(r, 4, r.setAside.Load())
	})
}

// Both replicas have the same records, but only the old leader has rolled at offset 4. retention.bytes empties its tier.
func TestNewLeaderWithOtherSegmentsSetsNothingAside(t *testing.T) {
	run(t, "retention.bytes=500", func(original *rig) {
		original.elect(Leadership{})
		for range 4 {
			original.append(record.Options{})
		}
		r := original.twin("retention.bytes=500")
		defer r.stop()
		r.store.SetAway(true)
		original.seal()
		settle()
		require.EqualValues(r, 4, original.stored().End)
		r.elect(Leadership{})
		for range 10 {
			original.append(record.Options{})
			r.append(record.Options{})
		}
		r.Follow()
		original.Wake()
		settle()
		require.EqualValues(r, 4, original.stored().LogStart)
		original.Follow()

		r.store.SetAway(false)
		r.elect(Leadership{Epoch: 2})
		settle()
		require.EqualValues(r, 4, r.log.LogStartOffset())
		require.Zero(r, r.setAside.Load())
	})
}

func TestOldRecordsWithoutTimestampsAreNotSetAside(t *testing.T) {
	run(t, "", func(original *rig) {
		original.elect(Leadership{})
		original.writeWithoutTimestamps()
		r := original.twin("")
		defer r.stop()
		r.store.SetAway(true)
		time.Sleep(2 * time.Hour)
		original.expireTier()
		r.configure("retention.ms=3600000")
		r.store.SetAway(false)
		r.elect(Leadership{Epoch: 2})
		settle()
		require.EqualValues(r, 2, r.log.LogStartOffset())
		require.Zero(r, r.setAside.Load())
	})
}
