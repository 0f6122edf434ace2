package cluster

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/protocol/record"
)

// withSegmentAcrossTheTierEnd runs a test on an idle topic whose last record is not uploaded. The leader, broker 2, has only that one on
// its disk. Broker 3 has all records in one segment.
func withSegmentAcrossTheTierEnd(t *testing.T, test func(c *cluster, follower *clusterNode)) {
	for _, policy := range []string{"compact", "delete"} {
		t.Run(policy, func(t *testing.T) {
			const configs = "min.compaction.lag.ms=40000 max.compaction.lag.ms=86400000 remote.upload.interval.ms=5000 cleanup.policy="
			withCompactedTier(t, 2, configs+policy, func(c *cluster) {
				c.reorder(2, 3)
				follower := c.nodes[3]
				c.putAndWait(20*time.Second, "alice=1", "gone=1", "gone", "bob=1")
				c.setTopicConfigs("t", "remote.upload.interval.ms=86400000")
				c.putAndWait(time.Second, "last=1")
				c.setTopicConfigs("t", "local.retention.bytes=1")
				time.Sleep(5 * time.Minute)
				c.awaitLocalStart("t", 4, c.nodes[2])
				require.EqualValues(c, 4, c.storedManifest("t").End)
				require.Contains(c, string(follower.file(firstSegmentOfT)), "last")
				test(c, follower)
			})
		})
	}
}

// leadWithEmptySegment empties the segment of broker 3, which then leads alone.
func (c *cluster) leadWithEmptySegment() {
	n := c.nodes[3]
	n.store.SetAway(true) // It must not upload the last record before its restart.
	require.NoError(c, c.nodes[2].stop())
	require.NoError(c, n.stop())
	require.NoError(c, vfs.WriteFile(n.disk, firstSegmentOfT, nil))
	require.NoError(c, n.start())
}

func (c *cluster) requireRepairedWithKeys(keys string) {
	c.awaitInSync()
	time.Sleep(time.Minute)
	_, health := c.commandLine("health")
	require.NotContains(c, health, "has damaged records")
	c.expectCommand(0, "scrub t")
	c.putAndWait(0, "next=1")
	for _, order := range [][]int32{{3, 2}, {2, 3}} {
		c.reorder(order...)
		got := c.expectCommand(0, "consume t --until end --isolation read_committed --format %k,")
		require.Contains(c, strings.ReplaceAll(got, "gone,", ""), keys+",next,")
	}
}

func TestAnIdleLeaderUploadsWhatADamagedFollowerHasToDrop(t *testing.T) {
	withSegmentAcrossTheTierEnd(t, func(c *cluster, follower *clusterNode) {
		follower.flipBit(firstSegmentOfT, 0)
		c.commandLine("scrub t --wait 1s")
		c.requireRepairedWithKeys("alice,bob,last")
	})
}

func TestRemedyForDamageAcrossTheEndOfATierWithoutUploads(t *testing.T) {
	withSegmentAcrossTheTierEnd(t, func(c *cluster, follower *clusterNode) {
		c.setTopicConfigs("t", "cleanup.policy=delete", "local.retention.bytes=-2", "remote.log.copy.disable=true")
		follower.flipBit(firstSegmentOfT, 0)
		c.expectCommand(1, "scrub t --wait 5s", "set remote.log.copy.disable=false until")
		c.setTopicConfigs("t", "remote.log.copy.disable=false")
		c.requireRepairedWithKeys("alice,bob,last")
	})
}

func TestALeaderWithDamageAcrossTheTierEndServesTheTierAndRepairsTheRest(t *testing.T) {
	withSegmentAcrossTheTierEnd(t, func(c *cluster, _ *clusterNode) {
		c.leadWithEmptySegment()
		c.expectCommand(0, "consume t --until 4 --format %k,", "alice,", "bob,")
		require.NoError(c, c.nodes[2].start())
		c.requireRepairedWithKeys("alice,bob,last")
	})
}

func TestAcceptedLossAcrossTheTierEndKeepsWhatTheTierHas(t *testing.T) {
	withSegmentAcrossTheTierEnd(t, func(c *cluster, _ *clusterNode) {
		c.leadWithEmptySegment()
		require.NoError(c, vfs.WriteFile(c.nodes[2].disk, "/data/t-0/00000000000000000004.log", nil))
		require.NoError(c, c.nodes[2].start())
		time.Sleep(time.Minute)
		_, listed := c.commandLine("scrub t --accept-loss")
		require.Regexp(c, `t-0 +3 +4-4 +given up`, listed)
		require.NotContains(c, listed, "lost")
		_, health := c.commandLine("health")
		require.Contains(c, health, "t-0 on broker 3 (offsets 4 to 4")
		c.requireRepairedWithKeys("alice,bob")
	})
}

// withTransactionAcrossTheTierEnd is like withSegmentAcrossTheTierEnd. The tier ends at offset 5, inside a transaction, and the offsets 1, 3
// and 7 are markers. The first is all that ends its producer's work.
func withTransactionAcrossTheTierEnd(t *testing.T, how kgo.TransactionEndTry, test func(c *cluster, first txn)) {
	withCompactedTier(t, 2, "cleanup.policy=delete local.retention.bytes=1", func(c *cluster) {
		c.reorder(2, 3)
		once, x := txn{c, c.client(kgo.DefaultProduceTopic("t"), kgo.TransactionalID("once"))}, c.txn("t")
		defer once.cl.Close()
		defer x.cl.Close()
		for _, each := range []txn{once, x} {
			each.write("early=1")
			each.end(kgo.TryCommit)
			time.Sleep(time.Second)
		}
		x.write("below=1")
		c.setTopicConfigs("t", "remote.upload.interval.ms=5000")
		time.Sleep(20 * time.Second)
		c.setTopicConfigs("t", "remote.upload.interval.ms=86400000")
		require.NoError(c, x.cl.ProduceSync(c.Context(), recordOf("above=1")).FirstErr())
		c.putAndWait(0, "plain=1")
		x.end(how)
		time.Sleep(time.Minute)
		c.putAndWait(0, "last=1")
		c.awaitLocalStart("t", 5, c.nodes[2])
		require.EqualValues(c, 5, c.storedManifest("t").End)
		test(c, once)
	}, "transaction.state.log.replication.factor=2", "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=1")
}

func TestAcceptedLossKeepsTheOutcomeThatTheTierHas(t *testing.T) {
	for how, want := range map[kgo.TransactionEndTry]string{kgo.TryCommit: "early,early,below,above,last", kgo.TryAbort: "early,early,last"} {
		for _, order := range [][]int32{{2, 3}, {3, 2}} {
			t.Run(fmt.Sprint(how, order), func(t *testing.T) {
				withTransactionAcrossTheTierEnd(t, how, func(c *cluster, _ txn) {
					c.reorder(order...)
					c.nodes[3].flipBit(firstSegmentOfT, 3)
					c.nodes[3].zeroBatch(firstSegmentOfT, 6)
					c.nodes[2].zeroBatch("/data/t-0/00000000000000000005.log", 6)
					leader := c.nodes[order[0]]
					leader.store.SetAway(true)
					c.expectCommand(1, "scrub t --accept-loss --wait 5s", "only once the tier can be used")
					leader.store.SetAway(false)
					c.commandLine("scrub t --accept-loss")
					c.requireRepairedWithKeys(want)
				})
			})
		}
	}
}

func TestAMarkerThatOnlyTheTierHasStillEndsItsTransaction(t *testing.T) {
	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprint("leads=", leads), func(t *testing.T) {
			withTransactionAcrossTheTierEnd(t, kgo.TryCommit, func(c *cluster, _ txn) {
				n := c.nodes[3]
				if leads {
					c.expectCommand(0, "reassign start t:0=3")
				}
				n.killProcess()
				n.flipBit(firstSegmentOfT, 1)
				require.NoError(c, n.start())
				c.requireRepairedWithKeys("early,early,below,above,plain,last")
				require.Positive(c, n.total("kbroker_damage_found_total"))
			})
		})
	}
}

// Without the marker, the log takes the running transaction for the rest of the one that the tier has committed.
func TestAMarkerThatOnlyTheTierHasDecidesNoLaterTransaction(t *testing.T) {
	withTransactionAcrossTheTierEnd(t, kgo.TryCommit, func(c *cluster, first txn) {
		c.expectCommand(0, "reassign start t:0=3")
		first.write("aborted=1")
		n := c.nodes[3]
		n.killProcess()
		n.flipBit(firstSegmentOfT, 1)
		require.NoError(c, n.start())
		time.Sleep(20 * time.Second)
		if err := first.cl.EndTransaction(c.Context(), kgo.TryAbort); err != nil { // A new coordinator aborts it first, as after a restore.
			require.ErrorIs(c, err, kerr.ProducerFenced)
		}
		c.requireRepairedWithKeys("early,early,below,above,plain,last")
	})
}

func (n *clusterNode) zeroBatch(path string, offset int64) {
	f, err := n.disk.Open(path, os.O_RDWR, 0)
	require.NoError(n.c, err)
	defer f.Close()
	pos := 0
	for b := range record.Split(n.file(path)) {
		if b.BaseOffset() == offset {
			_, err = f.WriteAt(make([]byte, len(b)), int64(pos))
			require.NoError(n.c, err)
		}
		pos += len(b)
	}
}

// The copy brings back a segment that the disk had dropped, and epochs from before the elections. The offsets between the old and the new
// segments are a hole that only the tier can fill, and no batch on the disk says in which epoch they were written.
func TestOutdatedFilesDoNotSetALogAgainstItsTier(t *testing.T) {
	cases := map[string]func(*story){}
	for _, killed := range []bool{false, true} {
		for _, orders := range [][]string{{"2,1,4"}, {"2,1,4", "1,2,4"}} {
			cases[fmt.Sprintf("killed %t, %d elections", killed, len(orders))] = func(s *story) {
				n := s.nodes[4]
				s.assignTo("1,2,4")
				s.writeNext()
				var backup vfs.FS
				s.whileStopped(4, func(vfs.FS) { backup = n.disk.CrashClone(1, 100) })
				s.writeNext()
				s.assignTo(orders[0])
				s.writeNext()
				s.settle()
				s.onTiered(holdUploads)
				s.assignTo(orders[len(orders)-1])
				s.writeNext()
				if killed {
					n.killProcess()
				} else {
					require.NoError(s, n.stop())
				}
				s.copyFiles(backup, n.disk, "/data/events-0")
				require.NoError(s, n.start())
				s.mustRun("health --wait 1m")
				s.mustRun("scrub events")
				n.restart()
				s.assignTo("4,1,2")
				s.check()
				uploadAgain(s)
			}
		}
	}
	followEach(t, cases)
}

// The copy is older than the replica's first segment, so nothing on the disk shows the epochs below it. It may have a mark of its own.
func TestOutdatedEpochsBelowTheDiskDoNotSetALogAgainstItsTier(t *testing.T) {
	for mode := range 8 {
		late, marked, leads := mode&1, mode&2 != 0, mode&4 != 0
		t.Run(fmt.Sprintf("%d late records, marked %t, leads at once %t", late, marked, leads), func(t *testing.T) {
			withCompactedTier(t, 2, "min.insync.replicas=1 cleanup.policy=delete", func(c *cluster) {
				n := c.nodes[3]
				if c.reorder(2, 3); marked {
					c.setTopicConfigs("t", uploadSoon, dropSoon)
				}
				c.putAndWait(time.Minute, "first=1")
				require.NoError(c, n.stop())
				backup := n.disk.CrashClone(1, 100)
				require.NoError(c, n.start())
				c.setTopicConfigs("t", uploadSoon, dropSoon)
				for _, order := range [][]int32{{3, 2}, {2, 3}} {
					c.awaitInSync()
					c.reorder(order...)
					c.putAndWait(time.Minute, "next=1")
				}
				c.awaitLocalStart("t", 3, c.replicasOf("t")...)
				c.setTopicConfigs("t", "remote.upload.interval.ms=3600000", "local.retention.ms=-2")
				if c.putAndWait(time.Second, slices.Repeat([]string{"late=1"}, late)...); leads {
					require.NoError(c, c.nodes[2].stop())
				}
				require.NoError(c, n.stop())
				c.copyFiles(backup, n.disk, "/data/t-0")
				if require.NoError(c, n.start()); leads {
					time.Sleep(time.Minute)
					require.NoError(c, c.nodes[2].start())
				}
				c.awaitInSync()
				c.reorder(3, 2)
				c.setTopicConfigs("t", uploadSoon)
				c.putAndWait(2*time.Minute, "last=1")
				require.NotContains(c, c.expectCommand(0, "health"), "removed committed records")
				c.awaitUploaded("t", int64(4+late))
				c.requireKeysInTierAndOnDisks("first,next,next," + strings.Repeat("late,", late) + "last,")
			})
		})
	}
}
