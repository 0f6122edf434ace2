package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/protocol/record"
)

// withLastRecordLost damages the record that is not uploaded on both replicas.
func withLastRecordLost(t *testing.T, test func(c *cluster, follower *clusterNode)) {
	withSegmentAcrossTheTierEnd(t, func(c *cluster, follower *clusterNode) {
		c.expectCommand(0, "topic create other --partitions 1 --replication-factor 2")
		c.expectCommand(0, "copy t other")
		follower.zeroBatch(firstSegmentOfT, 4)
		c.nodes[2].zeroBatch("/data/t-0/00000000000000000004.log", 4)
		test(c, follower)
	})
}

// freezeStore makes the brokers' requests hang until resume is called.
func (c *cluster) freezeStore() (resume func()) {
	frozen, resume := context.WithCancel(c.Context())
	for _, n := range c.running()[1:] {
		n.store.SetHook(func(memstore.Request) memstore.Fault {
			<-frozen.Done()
			return memstore.Fault{}
		})
	}
	return resume
}

func (c *cluster) interruptAfter(d time.Duration, line string) (output string) {
	ctx, cancel := context.WithTimeout(c.Context(), d)
	defer cancel()
	_, output = c.commandLineIn(ctx, line)
	return output
}

func TestAcceptedLossSaysThatTheStoreHangsAndDelaysNoOtherRepair(t *testing.T) {
	withLastRecordLost(t, func(c *cluster, n *clusterNode) {
		resume := c.freezeStore()
		defer resume()
		require.Contains(c, c.interruptAfter(20*time.Second, "scrub t --accept-loss --wait 1s"), "the store has not answered")
		const other = "/data/other-0/00000000000000000000.log"
		intact := n.file(other)
		n.flipBit(other, 0)
		require.Contains(c, c.interruptAfter(5*time.Second, "scrub other"), "1 repaired")
		require.Equal(c, intact, n.file(other))
		resume()
		c.expectCommand(0, "scrub t --accept-loss", "given up")
		c.requireRepairedWithKeys("alice,bob")
	})
}

func TestAcceptedLossEndsWithItsCommand(t *testing.T) {
	for _, limit := range []time.Duration{time.Second, time.Minute} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			withLastRecordLost(t, func(c *cluster, _ *clusterNode) {
				resume := c.freezeStore()
				c.interruptAfter(limit, "scrub t --accept-loss --wait 1s")
				resume()
				c.expectCommand(1, "scrub t", "0 repaired, 2 left")
			})
		})
	}
}

// withUploadedRecordDamaged damages offset 1 on both replicas. Only the leader, broker 2, knows that the tier has it.
func withUploadedRecordDamaged(t *testing.T, test func(c *cluster)) {
	withCompactedTier(t, 2, "cleanup.policy=delete remote.upload.interval.ms=5000", func(c *cluster) {
		c.reorder(2, 3)
		c.nodes[3].store.SetAway(true)
		c.putAndWait(20*time.Second, "alice=1", "bob=1", "carol=1")
		require.EqualValues(c, 3, c.storedManifest("t").End)
		for _, n := range c.running()[1:] {
			n.store.SetAway(true)
			n.flipBit(firstSegmentOfT, 1)
		}
		test(c)
	})
}

func TestAcceptedLossDuringAnOutageKeepsWhatTheTierHas(t *testing.T) {
	withUploadedRecordDamaged(t, func(c *cluster) {
		c.expectCommand(1, "scrub t --accept-loss --wait 10s", "0 repaired, 2 left", "only once the tier can be used")
		for _, n := range c.running()[1:] {
			n.store.SetAway(false)
		}
		require.NotContains(c, c.expectCommand(0, "scrub t --accept-loss"), "given up")
		c.expectCommand(0, "tier leave t", leftTheTier)
		c.requireRepairedWithKeys("alice,bob,carol")
	})
}

func TestRemedyForAcceptedLossWithAStoreThatIsGone(t *testing.T) {
	withUploadedRecordDamaged(t, func(c *cluster) {
		c.expectCommand(1, "scrub t --accept-loss --wait 10s", "kbroker tier leave t --discard")
		c.expectCommand(0, "tier leave t --discard --accept-loss", leftTheTier)
		c.expectCommand(0, "scrub t --accept-loss", "given up")
		c.requireRepairedWithKeys("alice,carol")
	})
}

// The backup is older than the upload, so no disk knows that the tier has the record.
func TestRemedyForAcceptedLossInACopyKeepsWhatTheOriginalHasUploaded(t *testing.T) {
	runStory(t, func(_ *testing.T, original *story) {
		original.setTopicConfigs("events", "remote.upload.interval.ms=3600000", "local.retention.ms=3600000")
		time.Sleep(time.Second)
		original.write(1)
		successor := original.backUp()
		defer successor.close()
		require.EqualValues(original, 4, original.storedManifest("events").End)
		original.setTopicConfigs("events", uploadSoon, "local.retention.ms=1000")
		original.settle()
		original.loseAfterBackup()
		successor.recoverNodes(1, 2, 3)
		for _, n := range successor.running() {
			n.flipBit("/data/events-0/00000000000000000004.log", 4)
		}
		successor.expectCommand(1, "scrub events --accept-loss --wait 5s", "0 repaired, 3 left", "kbroker tier take-over")
		successor.expectCommand(1, "scrub events --wait 5s", "kbroker tier take-over brings them back")
		successor.expectCommand(0, "tier take-over")
		successor.expectCommand(0, "scrub events")
		successor.check()
	})
}

// The offsets 0 and 1 are in an object that both sides have written alike. From 2 on they differ.
func TestRemedyForAcceptedLossInAConflictKeepsTheCommonRecords(t *testing.T) {
	want := map[string][]string{"log": {"0 common=1", "1 a=1", "2 b=1", "4 c=1"}, "tier": {"0 common=1", "1 a=1", "2 theirs=1", "3 theirs=2"}}
	for _, name := range []string{"log", "tier", "log after a refusal", "tier after a refusal"} {
		keep, _, refused := strings.Cut(name, " ")
		t.Run(name, func(t *testing.T) {
			runStory(t, func(t *testing.T, original *story) {
				original.createTiered("t", 3, uploadSoon)
				original.appendRecords("t", "common=1", "a=1")
				original.awaitUploaded("t", 2)
				s := original.backUp()
				defer s.close()
				s.recoverNodes(1, 2, 3)
				s.appendRecords("t", "b=1", "ours=1", "c=1")
				original.appendRecords("t", "theirs=1", "theirs=2")
				original.awaitUploaded("t", 4)
				original.loseAfterBackup()
				s.close()
				s.startAll()
				s.awaitInSync()
				for _, n := range s.running() {
					n.damageBatches("t", func(b record.Batch) bool { return b.BaseOffset() == 0 || b.BaseOffset() == 3 })
				}
				if refused {
					s.expectCommand(1, "tier take-over --keep log", "kbroker scrub t and follow its advice")
					s.expectCommand(1, "scrub t --wait 10s", "--accept-loss")
				}
				require.NotRegexp(t, "0-0 +given up", s.expectCommand(1, "scrub t --accept-loss --wait 10s", "3-3 given up", "kbroker tier take-over"))
				s.expectCommand(0, "tier take-over --keep "+keep)
				time.Sleep(10 * time.Second)
				s.expectCommand(0, "scrub t")
				s.expectCommand(0, "tier leave t")
				for _, n := range s.running() {
					require.Equal(t, want[keep], s.serves(n, "t", kgo.ReadCommitted()).records)
				}
			})
		})
	}
}

// Only the leader epochs show that the object with offset 1 differs. A copy has the higher one there, and its original the lower one.
func TestKeptLogGetsNoRecordOfTheOtherSideInItsHole(t *testing.T) {
	for _, keeper := range []string{"copy", "original"} {
		t.Run(keeper, func(t *testing.T) {
			runStory(t, func(t *testing.T, other *story) {
				other.createTiered("t", 3, uploadSoon)
				other.appendRecords("t", "common=1")
				other.awaitUploaded("t", 1)
				other.setTopicConfigs("t", "remote.upload.interval.ms=3600000")
				s := other.backUp()
				defer s.close()
				if s.recoverNodes(1, 2, 3); keeper == "original" {
					s, other = other, s
				}
				s.appendRecords("t", "lost=1", "a=1", "b=1")
				if s.close(); keeper == "original" {
					other.mustRun("tier take-over")
				}
				other.setTopicConfigs("t", uploadSoon)
				for end := range int64(2) {
					other.appendRecords("t", "theirs=1")
					other.awaitUploaded("t", 2+end)
				}
				other.loseAfterBackup()
				s.startAll()
				s.awaitInSync()
				for _, n := range s.running() {
					n.damageBatches("t", containing("lost"))
				}
				s.expectCommand(1, "tier take-over --keep log", "kbroker scrub t and follow its advice")
				s.expectCommand(0, "scrub t --accept-loss", "1-1 given up")
				s.expectCommand(0, "tier take-over --keep log")
				s.setTopicConfigs("t", uploadSoon, dropSoon)
				s.awaitLocalStart("t", 4, s.running()...)
				require.Equal(t, []string{"0 common=1", "2 a=1", "3 b=1"}, s.committedRecords("t"))
			})
		})
	}
}
