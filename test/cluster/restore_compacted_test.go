package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/base/model"
)

func TestRestoreOfACompactedTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newClusterOnBucket(t, newBucket(), 1, "log.cleaner.backoff.ms=1000")
		defer a.close()
		a.createTiered("state", 1, uploadSoon, "cleanup.policy=compact", "delete.retention.ms=2000", "min.cleanable.dirty.ratio=0",
			"compaction.coordination.groups=cache")
		a.commitOffset("cache", "state", 4)
		a.appendRecords("state", "gone=1", "held=1", "kept=1", "gone", "held", "kept=2")
		awaitTombstones := func(c *cluster, cleanUpTo, want int64) {
			c.await("the compaction of the tier", func() bool {
				state := c.storedManifest("state").Compaction
				tombstones, _ := state.Tombstones.Total()
				return state.CleanUpTo == cleanUpTo && tombstones == want
			})
		}
		awaitTombstones(a, 6, 1)
		from := a.loseAfterBackup()

		b := newClusterOnBucket(t, a.bucket, 1, "log.cleaner.backoff.ms=1000")
		defer b.close()
		b.restore("--all" + from)
		time.Sleep(30 * time.Second)
		require.Equal(t, []string{"4 held", "5 kept=2"}, b.committedRecords("state"), "the group still holds its tombstone")
		img := b.nodes[1].node.Parts().Metadata.Image()
		require.EqualValues(t, 4, img.Removal(model.PartitionID{Topic: img.Topic("state").ID}).Below, "one below that is gone")
		b.appendRecords("state", "kept=3")
		b.commitOffset("cache", "state", 7)
		awaitTombstones(b, 7, 0)
		require.Equal(t, []string{"6 kept=3"}, b.committedRecords("state"))
	})
}

func TestRestoreBringsSchemasBackAndGivesNoIDTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newClusterOnBucket(t, newBucket(), 1, withRegistry)
		defer a.close()
		kept := a.nodes[1].registry().register("s", 1)
		a.awaitUploaded(model.SchemasTopic, 1)
		a.setStoreAway(true)
		lost := a.nodes[1].registry().register("s", 2)
		from := a.loseAfterBackup()

		b := newClusterOnBucket(t, a.bucket, 2, withRegistry)
		defer b.close()
		b.restore("--all" + from)
		for _, n := range b.running() {
			n.registry().wantSchema(kept, 1)
			require.Equal(t, kept, n.registry().register("s", 1))
			require.Greater(t, n.registry().register("s", 3), lost)
		}
	})
}
