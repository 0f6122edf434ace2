package cluster

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/tier"
)

// survivor is a transactional producer of t that is not restarted after a restore.
type survivor struct {
	txn
	reaches atomic.Pointer[cluster]
}

func (s *story) newSurvivor(keepsEpoch bool) *survivor {
	p := &survivor{}
	p.reaches.Store(s.cluster)
	versions := kversion.Stable()
	if keepsEpoch {
		versions = kversion.V3_8_0()
	}
	p.txn = txn{s.cluster, s.client(kgo.DefaultProduceTopic("t"), kgo.TransactionalID("t"), kgo.TransactionTimeout(10*time.Minute),
		kgo.MaxVersions(versions), kgo.RequestRetries(1000), kgo.RetryTimeout(5*time.Minute),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			return p.reaches.Load().dial(ctx, network, address)
		}))}
	return p
}

// backUpBeforeAbort returns a backup in which the survivor's transaction is open. The original has aborted it, uploaded that, and is
// lost. With longTier the upload includes the marker, and otherwise it ends within the backup's log.
func (s *story) backUpBeforeAbort(p *survivor, longTier bool) (restored *story, keys []string) {
	s.createTiered("t", 3, "compression.type=uncompressed")
	s.appendInBatchesOfOne("t", "a=1")
	p.write("txn=1")
	s.appendInBatchesOfOne("t", "b="+overHalfASegment, "c="+overHalfASegment)
	restored = s.backUp()
	s.awaitInSync()
	s.restartProducer()
	if s.awaitUploaded("t", 3); longTier {
		s.setTopicConfigs("t", uploadSoon)
		s.awaitUploaded("t", 5)
	}
	s.close()
	p.reaches.Store(restored.cluster)
	return restored, []string{"a", "b", "c"}
}

// crashBeforeTheComparison leaves a restored cluster stopped. Its next start looks like any other after a power failure, because the
// leader epochs have passed those of the tier.
func (s *story) crashBeforeTheComparison() {
	for range 3 {
		s.startWithoutStore()
		time.Sleep(time.Second)
		for _, n := range s.running() {
			n.kill(1, 100)
		}
	}
}

// The commit is on its way before the restored nodes start, so it races with the leader's comparison with the tier.
func TestRestoreInPlaceRefusesTheCommitOfATransactionThatTheTierHasAborted(t *testing.T) {
	for i := range 8 {
		c := struct{ keepsEpoch, longTier, crashes bool }{i&1 != 0, i&2 != 0, i&4 != 0}
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			runStory(t, func(t *testing.T, original *story) {
				p := original.newSurvivor(c.keepsEpoch)
				defer p.cl.Close()
				s, keys := original.backUpBeforeAbort(p, c.longTier)
				defer s.close()
				awaitWarning := s.watchLog()
				if c.crashes {
					s.crashBeforeTheComparison()
				}
				answer := make(chan error, 1)
				go func() { answer <- p.cl.EndTransaction(t.Context(), kgo.TryCommit) }()
				s.startAll()
				require.ErrorIs(t, <-answer, kerr.ProducerFenced)
				awaitWarning("restart the producer")

				s.restartProducer()
				x := s.txn("t")
				defer x.cl.Close()
				x.commitAndAbort("d=1")
				s.requireLastingOutcome(false, append(keys, "d")...)
			})
		})
	}
}

func TestRecoveredCopyRefusesMoreRecordsOfATransactionThatTheTierHasAborted(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		p := original.newSurvivor(true)
		defer p.cl.Close()
		s, keys := original.backUpBeforeAbort(p, false)
		defer s.close()
		s.recoverNodes(1, 2, 3)
		s.mustRun("tier take-over")
		s.crashAll()
		require.ErrorIs(t, p.cl.ProduceSync(t.Context(), recordOf("more=1")).FirstErr(), kerr.InvalidProducerEpoch)
		s.restartProducer()
		s.requireLastingOutcome(false, keys...)
	})
}

func TestRestoredTopicRefusesTheCommitAfterItHasLeftTheTier(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		p := original.newSurvivor(false)
		defer p.cl.Close()
		s, _ := original.backUpBeforeAbort(p, false)
		defer s.close()
		s.startAll()
		s.expectCommand(0, "tier leave t", leftTheTier)
		require.ErrorIs(t, p.cl.EndTransaction(t.Context(), kgo.TryCommit), kerr.ProducerFenced)
	})
}

// A replica that copies a compacted log never sees the marker that has fenced the producer.
func TestRestoredTopicRefusesTheCommitAfterItsMarkerIsGone(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		p := original.newSurvivor(false)
		defer p.cl.Close()
		s, _ := original.backUpBeforeAbort(p, false)
		defer s.close()
		s.startAll()
		s.expectCommand(0, "tier leave t", leftTheTier)
		s.setTopicConfigs("t", "cleanup.policy=compact", "delete.retention.ms=1000", "max.compaction.lag.ms=1000")
		for range 4 {
			s.appendInBatchesOfOne("t", "d=1")
			time.Sleep(20 * time.Second)
		}
		s.mustRun("reassign start t:0=1,2")
		s.mustRun("reassign start t:0=3,1,2")
		s.mustRun("leader elect t")
		require.ErrorIs(t, p.cl.EndTransaction(t.Context(), kgo.TryCommit), kerr.ProducerFenced)
		require.ElementsMatch(t, []string{"a", "b", "c", "d"}, slices.Collect(maps.Keys(s.serves(s.nodes[3], "t", kgo.ReadCommitted()).values)))
	})
}

// The leader starts its log over at the end of the tier, and all nodes are killed before it has appended a marker there.
func TestRestoreThatCrashesBeforeItsMarkersRefusesTheCommit(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		p := original.newSurvivor(false)
		defer p.cl.Close()
		s, keys := original.backUpBeforeAbort(p, true)
		defer s.close()
		var crash sync.Once
		left := make(chan map[int32]*memfs.FS, 1)
		disks := map[int32]*memfs.FS{1: s.nodes[1].disk, 2: s.nodes[2].disk, 3: s.nodes[3].disk}
		var starts errgroup.Group
		for _, n := range s.nodes {
			disk := faultfs.New(n.disk, 1)
			disk.SetHook(func(call faultfs.Call) error {
				if call.Op == faultfs.OpRemove && call.Path == "/data/t-0/restart.plan" {
					crash.Do(func() {
						for id, disk := range disks {
							disks[id] = disk.CrashClone(1, 100)
						}
						left <- disks
					})
				}
				return nil
			})
			starts.Go(func() error { return n.startOn(disk) })
		}
		require.NoError(t, starts.Wait())
		for id, disk := range <-left {
			s.nodes[id].kill(1, 100)
			s.nodes[id].disk = disk
		}
		s.startAll()
		require.ErrorIs(t, p.cl.EndTransaction(t.Context(), kgo.TryCommit), kerr.ProducerFenced)
		s.restartProducer()
		s.requireLastingOutcome(false, keys...)
	})
}

// Retention has emptied the tier, so nothing says how the transaction has ended.
func TestRestoreRefusesTheCommitOfATransactionThatTheTierHasDeleted(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		p := original.newSurvivor(false)
		defer p.cl.Close()
		original.createTiered("t", 3, uploadSoon)
		p.write("txn=1")
		s := original.backUp()
		defer s.close()
		original.awaitInSync()
		original.restartProducer()
		original.awaitUploaded("t", 2)
		original.setTopicConfigs("t", "local.retention.ms=1000", "retention.ms=1000")
		original.leader("t", 0).awaitTier("t", "an empty tier", func(st tier.Status) bool { return st.Objects == 0 })
		original.close()
		p.reaches.Store(s.cluster)
		s.startAll()
		require.ErrorIs(t, p.cl.EndTransaction(t.Context(), kgo.TryCommit), kerr.ProducerFenced)
		s.restartProducer()
		x := s.txn("t")
		defer x.cl.Close()
		x.commitAndAbort("d=1")
		s.check()
		for _, n := range s.replicasOf("t") {
			require.Equal(t, map[string]string{"d": "1"}, s.servesFrom(n, "t", kgo.ReadCommitted(), 2).values)
		}
	})
}

// alsoWrite adds a topic to the open transaction.
func (p *survivor) alsoWrite(topic string) {
	require.NoError(p.c, p.cl.ProduceSync(p.c.Context(), &kgo.Record{Topic: topic, Key: []byte("txn"), Value: []byte("1")}).FirstErr())
}

// requireAborted checks a transaction that includes the topic plain.
func (s *story) requireAborted(p *survivor) {
	s.Helper()
	require.ErrorIs(s, p.cl.EndTransaction(s.Context(), kgo.TryCommit), kerr.ProducerFenced)
	s.check()
	require.Len(s, s.committedRecords("plain"), 1, "only the marker")
}

// backUpBeforeTheTierPasses returns a backup with all records of the survivor's transaction. The tier cannot say that it was aborted,
// because its last object is "expired" or "missing".
func (s *story) backUpBeforeTheTierPasses(p *survivor, lastObject string) *story {
	s.createTiered("t", 3, "compression.type=uncompressed")
	s.appendInBatchesOfOne("t", "a=1")
	p.write("txn=1")
	p.alsoWrite("plain")
	s.appendInBatchesOfOne("t", "b="+overHalfASegment, "c="+overHalfASegment, "d="+overHalfASegment)
	restored := s.backUp()
	s.awaitInSync()
	s.restartProducer()
	if s.awaitUploaded("t", 4); lastObject == "expired" {
		s.setTopicConfigs("t", "local.retention.bytes=1000", "retention.bytes=1000")
		s.leader("t", 0).awaitTier("t", "an empty tier", func(st tier.Status) bool { return st.Objects == 0 })
	}
	m := s.storedManifest("t")
	if s.close(); lastObject == "missing" {
		require.NoError(s, s.bucket.Delete(s.Context(), []string{m.Objects[len(m.Objects)-1].Key(m.Partition)}))
	}
	p.reaches.Store(restored.cluster)
	return restored
}

func TestRestoreRefusesTheCommitOfATransactionThatTheTierHasPassed(t *testing.T) {
	for _, lastObject := range []string{"expired", "missing"} {
		t.Run(lastObject, func(t *testing.T) {
			runStory(t, func(t *testing.T, original *story) {
				p := original.newSurvivor(false)
				defer p.cl.Close()
				s := original.backUpBeforeTheTierPasses(p, lastObject)
				defer s.close()
				s.startAll()
				s.requireAborted(p)
			})
		})
	}
}

// Only broker 4 has the transaction log. Before it starts, the others apply retention, elect a new replica and restart.
func TestRestoredLogKeepsAPassedTransactionForALateCoordinator(t *testing.T) {
	runStoryOn(t, withOneBroker, func(t *testing.T, original *story) {
		original.restartAllWith("transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1")
		original.setTopicConfigs(model.TransactionStateTopic, "min.insync.replicas=1")
		original.mustRun("reassign start " + model.TransactionStateTopic + ":0=4")
		original.mustRun("config alter broker 4 --set cordoned.log.dirs=*")
		p := original.newSurvivor(false)
		defer p.cl.Close()
		s := original.backUpBeforeTheTierPasses(p, "expired")
		defer s.close()
		late := s.nodes[4]
		delete(s.nodes, 4)
		s.startAll()
		s.setTopicConfigs("t", "local.retention.bytes=1000", "retention.bytes=1000")
		s.mustRun("reassign start t:0=1,2")
		s.mustRun("reassign start t:0=3,1,2")
		s.mustRun("leader elect t")
		time.Sleep(time.Minute)
		require.Equal(t, int64(1), s.nodes[3].tierStatus("t").LogStart, "only the record before the transaction is deleted")
		s.expectCommand(0, "tier describe t", "the transaction at offset 1", "start the brokers of "+model.TransactionStateTopic)
		s.close()
		s.nodes[4] = late
		s.startAll()
		s.requireAborted(p)
		s.leader("t", 0).awaitTier("t", "the tier's log start", func(st tier.Status) bool { return st.LogStart >= 4 })
	})
}

// With the old protocol an abort keeps the epoch, so the next commit would include the aborted records of the topic plain.
func TestRestoreThatCrashesKeepsTheAbortOfTheProducerItself(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		p := original.newSurvivor(true)
		defer p.cl.Close()
		original.createTiered("t", 3, uploadSoon)
		p.write("txn=1")
		p.alsoWrite("plain")
		s := original.backUp()
		defer s.close()
		original.awaitInSync()
		p.end(kgo.TryAbort)
		original.awaitUploaded("t", 2)
		p.write("next=1")
		original.close()
		p.reaches.Store(s.cluster)
		s.crashBeforeTheComparison()
		s.startAll()
		s.requireAborted(p)
	})
}

func TestRestoreAbortsATransactionThatHasAnOfflinePartition(t *testing.T) {
	runStoryOn(t, withOneBroker, func(t *testing.T, original *story) {
		p := original.newSurvivor(false)
		defer p.cl.Close()
		original.createTiered("t", 3, uploadSoon)
		original.createTiered("u", 1, "min.insync.replicas=1")
		original.mustRun("reassign start t:0=1,2,3 u:0=4")
		p.write("txn=1")
		p.alsoWrite("plain")
		p.alsoWrite("u")
		require.NoError(t, original.nodes[4].stop())
		s := original.backUp()
		defer s.close()
		original.awaitInSync()
		original.restartProducer()
		original.awaitUploaded("t", 2)
		original.close()
		p.reaches.Store(s.cluster)
		awaitWarning, late := s.watchLog(), s.nodes[4]
		delete(s.nodes, 4)
		s.startAll()
		awaitWarning("restart the producer")
		s.nodes[4] = late
		require.NoError(t, late.start())
		s.requireAborted(p)
	})
}

// DeleteRecords moves the tier past an open transaction too, and Kafka commits the rest of it.
func TestDeletedRecordsAreNoRestoreForAnOpenTransaction(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		p := s.newSurvivor(false)
		defer p.cl.Close()
		s.createTiered("t", 3, uploadSoon)
		s.appendInBatchesOfOne("t", "a=1")
		s.awaitUploaded("t", 1)
		p.write("txn=1")
		p.alsoWrite("plain")
		s.crashAll()
		s.awaitInSync()
		s.mustRun("topic delete-records t --all --execute")
		s.awaitUploaded("t", 2)
		time.Sleep(10 * time.Second)
		s.crashAll()
		p.end(kgo.TryCommit)
		s.check()
		require.Contains(t, s.committedRecords("plain"), "0 txn=1")
	})
}

// A follower that has missed the deletion starts with a log that looks like a backup. It leads when the coordinator is loaded again.
func TestMissedDeletionIsNoRestoreForAnOpenTransaction(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		p := s.newSurvivor(false)
		defer p.cl.Close()
		s.createTiered("t", 3, uploadSoon)
		s.mustRun("reassign start t:0=3,1,2")
		s.uploadEach("t", "a=1")
		p.write("txn=1")
		p.alsoWrite("plain")
		require.NoError(t, s.nodes[3].stop())
		s.mustRun("topic delete-records t --all --execute")
		s.awaitUploaded("t", 2)
		require.NoError(t, s.nodes[3].start())
		for id := int32(1); id <= 2; id++ {
			s.awaitInSync()
			s.nodes[id].restart()
		}
		require.Same(t, s.nodes[3], s.leader("t", 0))
		p.end(kgo.TryCommit)
		s.check()
		require.Contains(t, s.committedRecords("plain"), "0 txn=1")
	})
}

// openWithDeletedStart writes a transaction whose first record is deleted. The record c lies before its second one, and has a segment of
// its own. Broker 1 leads.
func (s *story) openWithDeletedStart(p *survivor, beforeDeletion func()) {
	s.createTiered("t", 3, uploadSoon, "segment.ms=1000")
	s.assignT("1,2,3")
	s.nodes[2].restart() // It may have led, and would not compare its log with the tier again.
	s.awaitInSync()
	s.uploadEach("t", "a=1")
	p.write("deleted=1")
	p.alsoWrite("plain")
	time.Sleep(2 * time.Second)
	s.appendInBatchesOfOne("t", "c=1")
	time.Sleep(2 * time.Second)
	beforeDeletion()
	s.mustRun("topic delete-records t:0 --before-offset 2 --execute")
	s.awaitUploaded("t", 2)
	p.alsoWrite("t")
}

func (s *story) assignT(replicas string) {
	s.mustRun("reassign start t:0=" + replicas)
	s.mustRun("leader elect t")
	time.Sleep(5 * time.Second)
}

// endUnderANewCoordinator checks the transaction of openWithDeletedStart in both topics.
func (s *story) endUnderANewCoordinator(p *survivor, how kgo.TransactionEndTry) {
	next := s.leader(model.TransactionStateTopic, 0).id%3 + 1
	s.mustRun(fmt.Sprintf("reassign start %s:0=%d,%d,%d", model.TransactionStateTopic, next, next%3+1, (next+1)%3+1))
	s.mustRun("leader elect " + model.TransactionStateTopic)
	p.end(how)
	time.Sleep(10 * time.Second)
	s.check()
	for _, n := range s.running() {
		require.Equal(s, bool(how), s.servesFrom(n, "t", kgo.ReadCommitted(), 2).values["txn"] == "1")
		require.Equal(s, bool(how), s.serves(n, "plain", kgo.ReadCommitted()).values["txn"] == "1")
	}
}

// For a replica that is new or has restarted, the transaction begins at its second record. So it uploads c, which broker 1 would not.
func TestTierDecidesNoTransactionOfWhichItHasNoRecord(t *testing.T) {
	for i := range 4 {
		c := struct{ newReplica, commits bool }{i&1 != 0, i&2 != 0}
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			runStory(t, func(t *testing.T, s *story) {
				p := s.newSurvivor(false)
				defer p.cl.Close()
				s.openWithDeletedStart(p, func() {})
				if time.Sleep(70 * time.Second); c.newReplica {
					s.assignT("1,2")
				} else {
					s.nodes[3].restart()
					s.awaitInSync()
				}
				s.assignT("3,1,2")
				s.awaitUploaded("t", 3)
				s.assignT("2,1,3")
				s.endUnderANewCoordinator(p, kgo.TransactionEndTry(c.commits))
			})
		})
	}
}

// Broker 2 leads without the store before the deletion, and first sees the tier after it.
func TestDeletionDuringAnOutageIsNoRestoreForAnOpenTransaction(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		p := s.newSurvivor(false)
		defer p.cl.Close()
		s.openWithDeletedStart(p, func() {
			s.nodes[2].store.SetAway(true)
			s.assignT("2,1,3")
			s.assignT("1,2,3")
		})
		s.setStoreAway(false)
		s.assignT("2,1,3")
		s.endUnderANewCoordinator(p, kgo.TryCommit)
	})
}

// The restored cluster gives out the ids and epochs again that the original's last producers had.
func TestRestoreThatCrashesTakesNoNewRecordForADuplicate(t *testing.T) {
	runStory(t, func(t *testing.T, original *story) {
		write := func(s *story, prefix string) (keys []string) {
			for i := range 9 { // Each broker has a block of ids.
				keys = append(keys, fmt.Sprint(prefix, i))
				s.appendRecords("t", keys[i]+"=1")
			}
			return keys
		}
		original.createTiered("t", 3, uploadSoon)
		s := original.backUp()
		defer s.close()
		original.awaitInSync()
		keys := write(original, "old")
		original.awaitUploaded("t", 9)
		original.close()
		s.crashBeforeTheComparison()
		s.startAll()
		s.awaitInSync()
		s.requireLastingOutcome(false, append(keys, write(s, "new")...)...)
	})
}

// The elected replica lacks the marker of a transaction that the producer itself has aborted. Nothing was restored.
func TestUncleanElectionFencesNoProducerForTheTier(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		s.createTiered("t", 2, "compression.type=uncompressed", "min.insync.replicas=1")
		s.mustRun("reassign start t:0=1,2")
		p := s.newSurvivor(true)
		defer p.cl.Close()
		p.write("txn=1")
		s.appendInBatchesOfOne("t", "b="+overHalfASegment, "c="+overHalfASegment)
		require.NoError(t, s.nodes[2].stop())
		p.end(kgo.TryAbort)
		s.awaitUploaded("t", 2)
		require.NoError(t, s.nodes[1].stop())
		require.NoError(t, s.nodes[2].start())
		s.mustRun("leader elect t --unclean")
		require.NoError(t, s.nodes[1].start())
		p.write("next=1")
		p.end(kgo.TryCommit)
		s.requireLastingOutcome(false, "b", "c", "next")
	})
}

// A restart looks like a restore until the leader has seen the tier, and must not cost the transaction.
func TestRestartIsNoRestoreForAnOpenTransaction(t *testing.T) {
	runStory(t, func(t *testing.T, s *story) {
		s.createTiered("t", 3, uploadSoon)
		s.appendInBatchesOfOne("t", "a=1")
		s.awaitUploaded("t", 1)
		p := s.newSurvivor(true)
		defer p.cl.Close()
		p.write("txn=1")
		time.Sleep(time.Second)
		s.crashAll()
		p.end(kgo.TryCommit)
		s.requireLastingOutcome(true, "a")
	})
}
