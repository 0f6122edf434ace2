package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/test/internal/harness"
)

func TestRecordsThatLeftTheDiskAreReadFromTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := harness.NewClusterOnBucket(t, harness.NewBucket(), 1)
		defer c.Close()
		c.CreateTiered("t", 1, harness.UploadSoon, "local.retention.ms=1000")
		c.AppendRecords("t", "a=1", "b=2")
		c.AwaitLocalStart("t", 2, c.Nodes[1])
		require.Equal(t, []string{"0 a=1", "1 b=2"}, c.CommittedRecords("t"))
		c.ExpectCommand(0, "tier check --verify")
	})
}

func TestRestoreOfACompactedTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := harness.NewClusterOnBucket(t, harness.NewBucket(), 1, "log.cleaner.backoff.ms=1000")
		defer a.Close()
		a.CreateTiered("state", 1, harness.UploadSoon, "cleanup.policy=compact", "delete.retention.ms=2000", "min.cleanable.dirty.ratio=0",
			"segment.ms=2000", "compaction.coordination.groups=cache", "max.compaction.lag.ms="+harness.DistantDeadline)
		a.CommitOffset("cache", "state", 4)
		a.AppendRecords("state", "gone=1", "held=1", "kept=1", "gone", "held", "kept=2")
		awaitTombstones := func(c *harness.Cluster, cleanUpTo, want int64) {
			c.Await("the compaction of the tier", func() bool {
				state := c.StoredManifest("state").Compaction
				tombstones, _ := state.Tombstones.Total()
				return state.CleanUpTo == cleanUpTo && tombstones == want
			})
		}
		awaitTombstones(a, 6, 1)
		from := a.LoseAfterBackup()

		b := harness.NewClusterOnBucket(t, a.Bucket, 1, "log.cleaner.backoff.ms=1000")
		defer b.Close()
		b.Restore("--all" + from)
		time.Sleep(30 * time.Second)
		require.Equal(t, []string{"4 held", "5 kept=2"}, b.CommittedRecords("state"), "the group still holds its tombstone")
		img := b.Nodes[1].Node.Parts().Metadata.Image()
		require.EqualValues(t, 4, img.Removal(model.PartitionID{Topic: img.Topic("state").ID}).Below, "one below that is gone")
		b.AppendRecords("state", "kept=3")
		b.CommitOffset("cache", "state", 7)
		awaitTombstones(b, 7, 0)
		require.Equal(t, []string{"6 kept=3"}, b.CommittedRecords("state"))
	})
}
