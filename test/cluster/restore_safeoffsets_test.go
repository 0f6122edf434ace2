package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const holdUpload = "remote.upload.interval.ms=3600000"

// copyAsJob lets the group job copy the record with a number from in to out.
func (c *cluster) copyAsJob(number int64) {
	c.appendRecords("in", "k=v")
	c.appendRecords("out", "k=v")
	c.commitOffset("job", "in", number)
	time.Sleep(2 * time.Second)
}

// The topic lagging makes the restore go back to a copy of the offsets from before out was tiered or created.
func TestRestoredJobsRepeatWorkWhoseOutputWasTieredLater(t *testing.T) {
	for name, c := range map[string]struct {
		// uploaded is set if the output reaches the store, and lagging if the offsets have to be older than its tier.
		uploaded, lagging bool
		want              int64
	}{
		"not uploaded":              {want: 0},
		"uploaded":                  {uploaded: true, want: 2},
		"uploaded, another one not": {uploaded: true, lagging: true, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newFullCluster(t, newBucket(), 1)
				defer a.close()
				a.createTiered("in", 1, uploadSoon)
				a.createTiered("lagging", 1)
				a.createTopic("out", 1, 1)
				a.copyAsJob(1)
				if c.lagging {
					a.appendRecords("lagging", "k=v")
				}
				a.copyAsJob(2)
				a.createTiered("new", 1)
				if a.setTopicConfigs("out", "remote.storage.enable=true", holdUpload); c.uploaded {
					a.setTopicConfigs("out", uploadSoon)
					a.awaitUploaded("out", 2)
				}
				from := a.loseAfterBackup()

				b := newFullCluster(t, a.bucket, 1)
				defer b.close()
				b.restore("--all" + from)
				require.Equal(t, c.want, b.committedOffset("job", "in").At)
			})
		})
	}
}

// The disks' backup has only the output topic. Records of the successor must not pass for the output that was lost.
func TestRestoredJobsRepeatWorkAfterARecoveredClusterHasTakenOverTheirOutput(t *testing.T) {
	for _, meanwhile := range []string{"health", "topic delete-records out --before-offset 2 --execute", "tier leave out"} {
		t.Run(meanwhile, func(t *testing.T) {
			runStory(t, func(t *testing.T, original *story) {
				original.createTiered("out", 3, holdUpload)
				s := original.backUp()
				defer s.close()
				original.createTiered("in", 3, uploadSoon)
				original.copyAsJob(1)
				original.copyAsJob(2)
				from := original.loseAfterBackup()
				s.recoverNodes(1, 2, 3)
				s.mustRun("tier take-over")
				s.appendRecords("out", "other=1", "other=2", "other=3")
				s.setTopicConfigs("out", uploadSoon)
				s.awaitUploaded("out", 3)
				s.mustRun(meanwhile)
				time.Sleep(10 * time.Second)
				s.expectCommand(1, "tier restore --all --dry-run"+from, "in 0 0 2 ", "Topic 'plain' already exists")
				s.restore("in" + from)
				require.Zero(t, s.committedOffset("job", "in").At)
				s.check()
			})
		})
	}
}

func TestRestoreIsRepeatedIfItsResultIsLostBeforeItsFirstBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFullCluster(t, newBucket(), 1)
		defer a.close()
		a.createTiered("in", 1, uploadSoon, "retention.ms=123456789")
		a.createTiered("out", 1, uploadSoon)
		a.copyAsJob(1)
		from := a.loseAfterBackup()
		b := newFullCluster(t, a.bucket, 1)
		defer b.close()
		b.expectCommand(0, "config alter broker default --set remote.log.backup.interval.ms=3600000")
		b.restore("in out" + from)

		c := newFullCluster(t, a.bucket, 1)
		defer c.close()
		c.expectCommand(1, "tier restore in out"+from, fmt.Sprintf("backup %s is running", b.storeOwner()))
		b.loseAfterBackup()
		c.restore("in out" + from)
		require.Len(t, c.committedRecords("out"), 1)
		require.EqualValues(t, 1, c.committedOffset("job", "in").At)
		c.expectCommand(0, "config describe topic in retention.ms", "123456789")
	})
}

func TestRemedyForSchemasThatAreNotTiered(t *testing.T) {
	followInTurn(t, func(s *story) {
		const advice = "topic alter _schemas --config remote.storage.enable=true --config remote.upload.interval.ms=10000"
		s.mustRun("tier leave _schemas")
		s.awaitHealthSays(advice)
		s.mustRun(advice)
		time.Sleep(30 * time.Second)
		require.NotContains(s, s.mustRun("health"), "_schemas")
		next := s.withCopyOfBucket().replacement()
		defer next.close()
		next.restore("--all" + s.fromFlag())
		next.check()
	})
}
