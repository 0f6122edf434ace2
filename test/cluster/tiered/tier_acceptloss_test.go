package tiered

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
	"github.com/kbroker/kbroker/test/internal/harness"
	"github.com/kbroker/kbroker/test/long"
)

// withLastRecordLost damages the record that is not uploaded on both replicas.
func withLastRecordLost(t *testing.T, test func(c *harness.Cluster, follower *harness.Node)) {
	withSegmentAcrossTheTierEnd(t, func(c *harness.Cluster, follower *harness.Node) {
		c.ExpectCommand(0, "topic create other --partitions 1 --replication-factor 2")
		c.ExpectCommand(0, "copy t other --allow-expiry")
		zeroBatch(follower, harness.FirstSegmentOfT, 4)
		zeroBatch(c.Nodes[2], "/data/t-0/00000000000000000004.log", 4)
		test(c, follower)
	})
}

// freezeStore makes the brokers' requests hang until resume is called.
func freezeStore(c *harness.Cluster) (resume func()) {
	frozen, resume := context.WithCancel(c.Context())
	for _, n := range c.Running()[1:] {
		n.Store.SetHook(func(memstore.Request) memstore.Fault {
			<-frozen.Done()
			return memstore.Fault{}
		})
	}
	return resume
}

func interruptAfter(c *harness.Cluster, d time.Duration, line string) (output string) {
	ctx, cancel := context.WithTimeout(c.Context(), d)
	defer cancel()
	_, output = c.CommandLineIn(ctx, line)
	return output
}

func TestAcceptedLossSaysThatTheStoreHangsAndDelaysNoOtherRepair(t *testing.T) {
	long.Test(t)
	withLastRecordLost(t, func(c *harness.Cluster, n *harness.Node) {
		resume := freezeStore(c)
		defer resume()
		require.Contains(c, interruptAfter(c, 20*time.Second, "scrub t --accept-loss --wait 1s"), "the bucket has not answered")
		const other = "/data/other-0/00000000000000000000.log"
		intact := n.File(other)
		n.FlipBit(other, 0)
		require.Contains(c, interruptAfter(c, 5*time.Second, "scrub other"), "1 repaired")
		require.Equal(c, intact, n.File(other))
		resume()
		c.ExpectCommand(0, "scrub t --accept-loss", "given up")
		requireRepairedWithKeys(c, "alice,bob")
	})
}

func TestAcceptedLossEndsWithItsCommand(t *testing.T) {
	long.Test(t)
	for _, limit := range []time.Duration{time.Second, time.Minute} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			withLastRecordLost(t, func(c *harness.Cluster, _ *harness.Node) {
				resume := freezeStore(c)
				interruptAfter(c, limit, "scrub t --accept-loss --wait 1s")
				resume()
				c.ExpectCommand(1, "scrub t", "0 repaired, 2 left")
			})
		})
	}
}

// withUploadedRecordDamaged damages offset 1 on both replicas. Only the leader, broker 2, knows that the tier has it.
func withUploadedRecordDamaged(t *testing.T, test func(c *harness.Cluster)) {
	harness.WithCompactedTier(t, 2, "cleanup.policy=delete remote.upload.interval.ms=5000", func(c *harness.Cluster) {
		c.Reorder(2, 3)
		c.Nodes[3].Store.SetAway(true)
		c.PutAndWait(20*time.Second, "alice=1", "bob=1", "carol=1")
		require.EqualValues(c, 3, c.StoredManifest("t").End)
		for _, n := range c.Running()[1:] {
			n.Store.SetAway(true)
			n.FlipBit(harness.FirstSegmentOfT, 1)
		}
		test(c)
	})
}

func TestAcceptedLossDuringAnOutageKeepsWhatTheTierHas(t *testing.T) {
	withUploadedRecordDamaged(t, func(c *harness.Cluster) {
		c.ExpectCommand(1, "scrub t --accept-loss --wait 10s", "0 repaired, 2 left", "only once the tier can be used")
		for _, n := range c.Running()[1:] {
			n.Store.SetAway(false)
		}
		require.NotContains(c, c.ExpectCommand(0, "scrub t --accept-loss"), "given up")
		c.ExpectCommand(0, "tier leave t", harness.LeftTheTier)
		requireRepairedWithKeys(c, "alice,bob,carol")
	})
}

func TestRemedyForAcceptedLossWithAStoreThatIsGone(t *testing.T) {
	withUploadedRecordDamaged(t, func(c *harness.Cluster) {
		c.ExpectCommand(1, "scrub t --accept-loss --wait 10s", "kbroker tier leave t --discard")
		c.ExpectCommand(0, "tier leave t --discard --accept-loss", harness.LeftTheTier)
		c.ExpectCommand(0, "scrub t --accept-loss", "given up")
		requireRepairedWithKeys(c, "alice,carol")
	})
}

// The backup is older than the upload, so no disk knows that the tier has the record.
func TestRemedyForAcceptedLossInACopyKeepsWhatTheOriginalHasUploaded(t *testing.T) {
	harness.RunStory(t, func(_ *testing.T, original *harness.Story) {
		original.SetTopicConfigs("events", "remote.upload.interval.ms=3600000", "local.retention.ms=3600000")
		time.Sleep(time.Second)
		original.Write(1)
		successor := original.BackUp()
		defer successor.Close()
		require.EqualValues(original, 4, original.StoredManifest("events").End)
		original.SetTopicConfigs("events", harness.UploadSoon, "local.retention.ms=1000")
		original.Settle()
		original.LoseAfterBackup()
		successor.RecoverNodes(1, 2, 3)
		for _, n := range successor.Running() {
			n.FlipBit("/data/events-0/00000000000000000004.log", 4)
		}
		successor.ExpectCommand(1, "scrub events --accept-loss --wait 5s", "0 repaired, 3 left", "kbroker tier take-over")
		successor.ExpectCommand(1, "scrub events --wait 5s", "kbroker tier take-over brings them back")
		successor.ExpectCommand(0, "tier take-over")
		successor.ExpectCommand(0, "scrub events")
		successor.Check()
	})
}

// The offsets 0 and 1 are in an object that both sides have written alike. From 2 on they differ.
func TestRemedyForAcceptedLossInAConflictKeepsTheCommonRecords(t *testing.T) {
	want := map[string][]string{"log": {"0 common=1", "1 a=1", "2 b=1", "4 c=1"}, "tier": {"0 common=1", "1 a=1", "2 theirs=1", "3 theirs=2"}}
	for _, name := range []string{"log", "tier", "log after a refusal", "tier after a refusal"} {
		keep, _, refused := strings.Cut(name, " ")
		t.Run(name, func(t *testing.T) {
			harness.RunStory(t, func(t *testing.T, original *harness.Story) {
				original.CreateTiered("t", 3, harness.UploadSoon)
				original.AppendRecords("t", "common=1", "a=1")
				original.AwaitUploaded("t", 2)
				s := original.BackUp()
				defer s.Close()
				s.RecoverNodes(1, 2, 3)
				s.AppendRecords("t", "b=1", "ours=1", "c=1")
				original.AppendRecords("t", "theirs=1", "theirs=2")
				original.AwaitUploaded("t", 4)
				original.LoseAfterBackup()
				s.Close()
				s.StartAll()
				s.AwaitInSync()
				for _, n := range s.Running() {
					n.DamageBatches("t", func(b record.Batch) bool { return b.BaseOffset() == 0 || b.BaseOffset() == 3 })
				}
				if refused {
					s.ExpectCommand(1, "tier take-over --keep log", "kbroker scrub t and follow its advice")
					s.ExpectCommand(1, "scrub t --wait 10s", "--accept-loss")
				}
				require.NotRegexp(t, "0-0 +given up", s.ExpectCommand(1, "scrub t --accept-loss --wait 10s", "3-3 given up", "kbroker tier take-over"))
				s.ExpectCommand(0, "tier take-over --keep "+keep)
				time.Sleep(10 * time.Second)
				s.ExpectCommand(0, "scrub t")
				s.ExpectCommand(0, "tier leave t")
				for _, n := range s.Running() {
					require.Equal(t, want[keep], s.Serves(n, "t", kgo.ReadCommitted()).Records)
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
			harness.RunStory(t, func(t *testing.T, other *harness.Story) {
				other.CreateTiered("t", 3, harness.UploadSoon)
				other.AppendRecords("t", "common=1")
				other.AwaitUploaded("t", 1)
				other.SetTopicConfigs("t", "remote.upload.interval.ms=3600000")
				s := other.BackUp()
				defer s.Close()
				if s.RecoverNodes(1, 2, 3); c.fenced {
					s, other = other, s
				}
				s.AppendRecords("t", append([]string{"lost=1"}, c.later...)...)
				if s.Close(); c.fenced {
					other.MustRun("tier take-over")
				}
				other.SetTopicConfigs("t", harness.UploadSoon)
				for end := range c.theirs {
					other.AppendRecords("t", "theirs=1")
					other.AwaitUploaded("t", 2+end)
				}
				other.LoseAfterBackup()
				s.StartAll()
				s.AwaitInSync()
				for _, n := range s.Running() {
					n.DamageBatches("t", harness.Containing("lost"))
				}
				s.ExpectCommand(1, "tier take-over --keep log", "kbroker scrub t and follow its advice")
				s.ExpectCommand(1, "scrub t", "--accept-loss")
				s.ExpectCommand(0, "scrub t --accept-loss", "1-1 given up")
				s.ExpectCommand(1, "tier take-over", "--keep")
				s.ExpectCommand(0, "tier take-over --keep log")
				s.SetTopicConfigs("t", harness.UploadSoon, harness.DropSoon)
				s.AppendRecords("t", "next=1")
				want := []string{"0 common=1"}
				for i, r := range append(c.later, "next=1") {
					want = append(want, fmt.Sprint(2+i, " ", r))
				}
				s.AwaitLocalStart("t", int64(len(want)+1), s.Running()...)
				require.Equal(t, want, s.CommittedRecords("t"))
			})
		})
	}
}

// The log of the fenced cluster ends inside an object that its successor has uploaded.
func TestAcceptedLossInAFencedClusterKeepsWhatALongerTierHas(t *testing.T) {
	harness.RunStory(t, func(t *testing.T, s *harness.Story) {
		s.CreateTiered("t", 3)
		x := s.Txn("t")
		x.CommitAndAbort("a=1")
		x.Client.Close()
		time.Sleep(time.Second)
		other := s.BackUp()
		defer other.Close()
		s.Close()
		other.RecoverNodes(1, 2, 3)
		other.MustRun("tier take-over")
		other.AppendRecords("t", "b=1")
		other.SetTopicConfigs("t", harness.UploadSoon)
		other.AwaitUploaded("t", 5)
		want := other.CommittedRecords("t")
		other.LoseAfterBackup()
		s.StartAll()
		s.AwaitInSync()
		for _, n := range s.Running() {
			zeroBatch(n, harness.FirstSegmentOfT, 1)
		}
		require.NotContains(t, s.ExpectCommand(1, "scrub t --wait 10s", "kbroker tier take-over"), "--accept-loss")
		s.ExpectCommand(1, "scrub t --accept-loss --wait 10s", "0 repaired, 3 left", "kbroker tier take-over")
		s.ExpectCommand(0, "tier take-over")
		s.ExpectCommand(0, "health --wait 1m")
		require.Equal(t, want, s.CommittedRecords("t"))
	})
}

// The upload has read the records before they were damaged. One that has to repeat the request for its object fails.
func TestAcceptedLossWaitsForAnUploadThatHasTheRecords(t *testing.T) {
	long.Test(t)
	for held, arrives := range map[string]bool{"object": false, "manifest": true, "late manifest": true, "lost manifest": false} {
		for _, damaged := range []int64{0, 2} {
			t.Run(fmt.Sprint(held, ", offset ", damaged), func(t *testing.T) {
				harness.WithCompactedTier(t, 2, "cleanup.policy=delete", func(c *harness.Cluster) {
					x := c.Txn("t")
					defer x.Client.Close()
					c.PutAndWait(0, "alice=1")
					x.Write("bob=1")
					x.End(kgo.TryCommit)
					time.Sleep(time.Second)
					c.PutAndWait(0, "carol=1")
					release := sync.OnceFunc(holdUploadIn(c, held))
					defer release()
					for _, n := range c.Running()[1:] {
						zeroBatch(n, harness.FirstSegmentOfT, damaged)
					}
					c.ExpectCommand(1, "scrub t --accept-loss --wait 3s", "0 repaired, 2 left")
					release()
					want := "alice,bob,carol"
					if listed := c.ExpectCommand(0, "scrub t --accept-loss --wait 5m"); arrives {
						require.NotContains(c, listed, "given up")
					} else if want = "bob,carol"; damaged == 2 {
						want = "alice,carol"
					}
					requireKeysInTierAndOnDisks(c, want+",")
				}, harness.OneTransactionLog...)
			})
		}
	}
}

// holdUploadIn begins the first upload of t, and stops it once the store has all its bytes.
func holdUploadIn(c *harness.Cluster, held string) (release func()) {
	var uploaded atomic.Bool
	store := c.Leader("t", 0).Store
	waiting, resume := context.WithCancel(c.Context())
	unanswered := strings.HasPrefix(held, "l")
	store.SetHook(func(r memstore.Request) memstore.Fault {
		if !strings.HasPrefix(r.Key, manifest.TopicsPrefix) || (r.Op != objectstore.OpPut && held != "object") {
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
	c.SetTopicConfigs("t", harness.UploadSoon)
	c.Await("the upload", uploaded.Load)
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
	harness.WithCompactedTier(t, 2, "cleanup.policy=delete", func(c *harness.Cluster) {
		c.Reorder(2, 3)
		c.PutAndWait(0, "a=1", "b=1", "c=1", "d=1")
		x := c.Txn("t")
		defer x.Client.Close()
		x.Write("e=1")
		x.End(kgo.TryCommit)
		time.Sleep(time.Second)
		c.PutAndWait(time.Second, "f=1")
		c.Nodes[2].FlipBit(harness.FirstSegmentOfT, 1)
		for _, n := range c.Running()[1:] {
			n.FlipBit(harness.FirstSegmentOfT, 0, 2)
			zeroBatch(n, harness.FirstSegmentOfT, 5)
		}
		var report admin.ScrubReport
		require.NoError(c, json.Unmarshal([]byte(c.ExpectCommand(0, "scrub t --accept-loss --json")), &report))
		var givenUp []string
		for _, f := range report.Findings {
			if f.Broker == 2 && f.State == private.ScrubGivenUp {
				givenUp = append(givenUp, fmt.Sprint(f.FirstOffset, "-", f.LastOffset))
			}
		}
		require.Equal(c, []string{"0-0", "2-2", "4-4", "5-5"}, givenUp)
		c.ExpectFinding(1, "data-loss", "broker 2 (offsets 0 to 0)", "broker 2 (offsets 2 to 2)", "broker 2 (offsets 4 to 5)")
		requireRepairedWithKeys(c, "b,d,f")
	}, harness.OneTransactionLog...)
}

// The follower has never read the manifest, so only the objects tell it that the tier has the record.
func TestAcceptedLossKeepsWhatOnlyALostManifestNames(t *testing.T) {
	for _, putBack := range []bool{false, true} {
		t.Run(fmt.Sprint("an older one is put back: ", putBack), func(t *testing.T) {
			harness.WithCompactedTier(t, 2, "cleanup.policy=delete "+harness.UploadSoon, func(c *harness.Cluster) {
				c.Reorder(2, 3)
				c.PutAndWait(10*time.Second, "alice=1")
				key := manifest.Key(c.StoredManifest("t").Partition)
				older := c.Bucket.Content(key)
				c.PutAndWait(10*time.Second, "bob=1", "carol=1")
				require.NoError(c, c.Bucket.Delete(c.Context(), []string{key}))
				if putBack {
					harness.PutInto(c.T, c.Bucket, key, older)
				}
				damageAllReplicas(c, harness.Containing("bob"))
				require.NotContains(c, c.ExpectCommand(1, "scrub t --wait 5s", "--rewrite-manifests"), "--accept-loss")
				require.NotRegexp(c, "1-1 +given up", c.ExpectCommand(1, "scrub t --accept-loss --wait 5s", "--rewrite-manifests"))
				c.ExpectCommand(0, "tier check t --rewrite-manifests")
				c.ExpectCommand(0, "scrub t")
				c.ExpectCommand(0, "tier leave t", harness.LeftTheTier)
				requireRepairedWithKeys(c, "alice,bob,carol")
			})
		})
	}
}
