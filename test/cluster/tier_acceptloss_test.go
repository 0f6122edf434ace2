package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/protocol/private"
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
	for name, c := range map[string]struct {
		fenced bool
		theirs int64
		later  []string
	}{
		"copy":                             {false, 2, []string{"a=1", "b=1"}},
		"original":                         {true, 2, []string{"a=1", "b=1"}},
		"the hole is at the tier's end":    {true, 1, []string{"a=1", "b=1"}},
		"the hole is at the log's end too": {true, 1, nil},
	} {
		t.Run(name, func(t *testing.T) {
			runStory(t, func(t *testing.T, other *story) {
				other.createTiered("t", 3, uploadSoon)
				other.appendRecords("t", "common=1")
				other.awaitUploaded("t", 1)
				other.setTopicConfigs("t", "remote.upload.interval.ms=3600000")
				s := other.backUp()
				defer s.close()
				if s.recoverNodes(1, 2, 3); c.fenced {
					s, other = other, s
				}
				s.appendRecords("t", append([]string{"lost=1"}, c.later...)...)
				if s.close(); c.fenced {
					other.mustRun("tier take-over")
				}
				other.setTopicConfigs("t", uploadSoon)
				for end := range c.theirs {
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
				s.expectCommand(1, "scrub t", "--accept-loss")
				s.expectCommand(0, "scrub t --accept-loss", "1-1 given up")
				s.expectCommand(1, "tier take-over", "--keep")
				s.expectCommand(0, "tier take-over --keep log")
				s.setTopicConfigs("t", uploadSoon, dropSoon)
				s.appendRecords("t", "next=1")
				want := []string{"0 common=1"}
				for i, r := range append(c.later, "next=1") {
					want = append(want, fmt.Sprint(2+i, " ", r))
				}
				s.awaitLocalStart("t", int64(len(want)+1), s.running()...)
				require.Equal(t, want, s.committedRecords("t"))
			})
		})
	}
}

// The log of the fenced cluster ends inside an object that its successor has uploaded.
func TestAcceptedLossInAFencedClusterKeepsWhatALongerTierHas(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		s.createTiered("t", 3)
		x := s.txn("t")
		x.commitAndAbort("a=1")
		x.cl.Close()
		time.Sleep(time.Second)
		other := s.backUp()
		defer other.close()
		s.close()
		other.recoverNodes(1, 2, 3)
		other.mustRun("tier take-over")
		other.appendRecords("t", "b=1")
		other.setTopicConfigs("t", uploadSoon)
		other.awaitUploaded("t", 5)
		want := other.committedRecords("t")
		other.loseAfterBackup()
		s.startAll()
		s.awaitInSync()
		for _, n := range s.running() {
			n.zeroBatch(firstSegmentOfT, 1)
		}
		require.NotContains(t, s.expectCommand(1, "scrub t --wait 10s", "kbroker tier take-over"), "--accept-loss")
		s.expectCommand(1, "scrub t --accept-loss --wait 10s", "0 repaired, 3 left", "kbroker tier take-over")
		s.expectCommand(0, "tier take-over")
		s.expectCommand(0, "health --wait 1m")
		require.Equal(t, want, s.committedRecords("t"))
	})
}

// The upload has read the records before they were damaged. One that has to repeat the request for its object fails.
func TestAcceptedLossWaitsForAnUploadThatHasTheRecords(t *testing.T) {
	for held, arrives := range map[string]bool{"object": false, "manifest": true, "late manifest": true, "lost manifest": false} {
		for _, damaged := range []int64{0, 2} {
			t.Run(fmt.Sprint(held, ", offset ", damaged), func(t *testing.T) {
				withCompactedTier(t, 2, "cleanup.policy=delete", func(c *cluster) {
					x := c.txn("t")
					defer x.cl.Close()
					c.putAndWait(0, "alice=1")
					x.write("bob=1")
					x.end(kgo.TryCommit)
					time.Sleep(time.Second)
					c.putAndWait(0, "carol=1")
					release := sync.OnceFunc(c.holdUpload(held))
					defer release()
					for _, n := range c.running()[1:] {
						n.zeroBatch(firstSegmentOfT, damaged)
					}
					c.expectCommand(1, "scrub t --accept-loss --wait 3s", "0 repaired, 2 left")
					release()
					want := "alice,bob,carol"
					if listed := c.expectCommand(0, "scrub t --accept-loss --wait 5m"); arrives {
						require.NotContains(c, listed, "given up")
					} else if want = "bob,carol"; damaged == 2 {
						want = "alice,carol"
					}
					c.requireKeysInTierAndOnDisks(want + ",")
				}, oneTransactionLog...)
			})
		}
	}
}

// holdUpload begins the first upload of t, and stops it once the store has all its bytes.
func (c *cluster) holdUpload(held string) (release func()) {
	var uploaded atomic.Bool
	store := c.leader("t", 0).store
	waiting, resume := context.WithCancel(c.Context())
	unanswered := strings.HasPrefix(held, "l")
	store.SetHook(func(r memstore.Request) memstore.Fault {
		if !strings.HasPrefix(r.Key, manifest.TopicsPrefix) || r.Op != objectstore.OpPut && held != "object" {
			return memstore.Fault{}
		}
		switch isManifest := path.Base(r.Key) == "manifest"; {
		case !isManifest && r.Op == objectstore.OpPut && !uploaded.Swap(true):
			return memstore.Fault{LoseResponse: held == "object"}
		case uploaded.Load() && unanswered:
			return memstore.Fault{ArriveLate: true}
		case uploaded.Load() && isManifest != (held == "object"):
			<-waiting.Done()
		}
		return memstore.Fault{}
	})
	c.setTopicConfigs("t", uploadSoon)
	c.await("the upload", uploaded.Load)
	time.Sleep(time.Second)
	return func() {
		if held == "late manifest" {
			require.Positive(c, store.DeliverLate())
		}
		store.SetHook(nil)
		resume()
	}
}

func TestAcceptedLossListsTheOffsetsThatConsumersLack(t *testing.T) {
	withCompactedTier(t, 2, "cleanup.policy=delete", func(c *cluster) {
		c.reorder(2, 3)
		c.putAndWait(0, "a=1", "b=1", "c=1", "d=1")
		x := c.txn("t")
		defer x.cl.Close()
		x.write("e=1")
		x.end(kgo.TryCommit)
		time.Sleep(time.Second)
		c.putAndWait(time.Second, "f=1")
		c.nodes[2].flipBit(firstSegmentOfT, 1)
		for _, n := range c.running()[1:] {
			n.flipBit(firstSegmentOfT, 0, 2)
			n.zeroBatch(firstSegmentOfT, 5)
		}
		var report admin.ScrubReport
		require.NoError(c, json.Unmarshal([]byte(c.expectCommand(0, "scrub t --accept-loss --json")), &report))
		var givenUp []string
		for _, f := range report.Findings {
			if f.Broker == 2 && f.State == private.ScrubGivenUp {
				givenUp = append(givenUp, fmt.Sprint(f.FirstOffset, "-", f.LastOffset))
			}
		}
		require.Equal(c, []string{"0-0", "2-2", "4-4", "5-5"}, givenUp)
		c.expectCommand(1, "health", "broker 2 (offsets 0 to 0)", "broker 2 (offsets 2 to 2)", "broker 2 (offsets 4 to 5)")
		c.requireRepairedWithKeys("b,d,f")
	}, oneTransactionLog...)
}

// The follower has never read the manifest, so only the objects tell it that the tier has the record.
func TestAcceptedLossKeepsWhatOnlyALostManifestNames(t *testing.T) {
	for _, putBack := range []bool{false, true} {
		t.Run(fmt.Sprint("an older one is put back: ", putBack), func(t *testing.T) {
			withCompactedTier(t, 2, "cleanup.policy=delete "+uploadSoon, func(c *cluster) {
				c.reorder(2, 3)
				c.putAndWait(10*time.Second, "alice=1")
				key := manifest.Key(c.storedManifest("t").Partition)
				older := c.bucket.Content(key)
				c.putAndWait(10*time.Second, "bob=1", "carol=1")
				require.NoError(c, c.bucket.Delete(c.Context(), []string{key}))
				if putBack {
					putInto(c.T, c.bucket, key, older)
				}
				c.damageAllReplicas(containing("bob"))
				require.NotContains(c, c.expectCommand(1, "scrub t --wait 5s", "--rewrite-manifests"), "--accept-loss")
				require.NotRegexp(c, "1-1 +given up", c.expectCommand(1, "scrub t --accept-loss --wait 5s", "--rewrite-manifests"))
				c.expectCommand(0, "tier check t --rewrite-manifests")
				c.expectCommand(0, "scrub t")
				c.expectCommand(0, "tier leave t", leftTheTier)
				c.requireRepairedWithKeys("alice,bob,carol")
			})
		})
	}
}
