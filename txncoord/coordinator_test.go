package txncoord

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/protocol/record"
)

// txncoord.T1
func TestTheNextTransactionWaitsForTheMarkersOfTheLast(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		p := l.mustInit("a")
		require.NoError(t, l.add("a", p, 2, "x"))
		hold := make(chan struct{})
		w.set(func() { w.hold = hold })
		p, err := l.end("a", p, 2, true)
		require.NoError(t, err, "the answer does not wait for the markers")
		begin := time.Now()
		require.ErrorIs(t, l.add("a", p, 2, "x"), kerr.ConcurrentTransactions)
		require.Equal(t, completionWait, time.Since(begin))
		time.AfterFunc(50*time.Millisecond, func() { w.set(func() { w.hold = nil }); close(hold) })
		begin = time.Now()
		require.NoError(t, l.add("a", p, 2, "x"), "it begins as soon as the last one is complete")
		require.Equal(t, 50*time.Millisecond, time.Since(begin))
	})
}

// A waiting request begins the next transaction in the batch that completes the previous one.
func TestTheNextTransactionBeginsWithTheEndOfTheLast(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		first := l.mustInit("a")
		require.NoError(t, l.add("a", first, 2, "x"))
		hold := make(chan struct{})
		w.set(func() { w.hold = hold })
		second, err := l.end("a", first, 2, true)
		require.NoError(t, err)
		require.ErrorIs(t, l.add("a", first, 2, "late"), kerr.ConcurrentTransactions)
		errs := make(chan error)
		for _, topics := range [][]string{{"z", "y"}, {"y"}} {
			go func() { errs <- l.add("a", second, 2, topics...) }()
		}
		synctest.Wait()
		before := len(w.log.Batches(homePartition))
		w.set(func() { w.hold = nil })
		close(hold)
		require.NoError(t, <-errs)
		require.NoError(t, <-errs)
		require.Len(t, w.log.Batches(homePartition), before+1)
		require.Equal(t, []State{CompleteCommit, Ongoing}, w.lastStates(t))
		_, err = l.end("a", second, 2, true)
		require.NoError(t, err)
		awaitCompletion()
		third := identity{ID: first.ID, Epoch: 2}
		require.Equal(t, []mark{{tps("x")[0], identity{ID: first.ID, Epoch: 1}, true, 1}, {tps("y")[0], third, true, 1}, {tps("z")[0], third, true, 1}}, w.marks(),
			"nothing late has joined")
	})
}

// lastStates returns the states of the transactional ids in the log's newest batch.
func (w *world) lastStates(t *testing.T) (states []State) {
	t.Helper()
	batches := w.log.Batches(homePartition)
	d := record.NewDecoder(0)
	defer d.Release()
	for r, err := range batches[len(batches)-1].Records(d) {
		require.NoError(t, err)
		tx, err := decodeValue(r.Value)
		require.NoError(t, err)
		states = append(states, tx.state)
	}
	return states
}

// An older client has the same epoch in all of its transactions: its request may be a late one of the last.
func TestEarlyJoinNeedsANewEpoch(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		p := l.mustInit("a")
		require.NoError(t, l.add("a", p, 0, "x"))
		hold := make(chan struct{})
		w.set(func() { w.hold = hold })
		_, err := l.end("a", p, 0, true)
		require.NoError(t, err)
		for _, version := range []int16{0, 2} {
			require.ErrorIs(t, l.add("a", p, version, "late"), kerr.ConcurrentTransactions)
		}
		close(hold)
		awaitCompletion()
		require.Equal(t, "CompleteCommit", l.state("a"))
	})
}

func TestMarkersAreSentUntilTheyAreWritten(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		p := l.mustInit("a")
		require.NoError(t, l.add("a", p, 2, "away", "down", "gone", "ok"))
		w.set(func() {
			w.leader[tps("away")[0]] = model.NoLeader
			w.refuse[tps("down")[0]] = kerr.NotLeaderForPartition
			w.gone[tps("gone")[0]] = true
		})
		p, err := l.end("a", p, 2, false)
		require.NoError(t, err)
		awaitCompletion()
		require.Len(t, w.marks(), 1)
		require.Equal(t, "PrepareAbort", l.state("a"))
		require.Equal(t, 2, l.Stats().Markers)
		w.set(func() { w.down = true; w.leader[tps("away")[0]] = 2; w.refuse[tps("down")[0]] = nil })
		awaitCompletion()
		require.Equal(t, "PrepareAbort", l.state("a"))
		w.set(func() { w.down = false })
		awaitCompletion()
		require.Len(t, w.marks(), 2)
		require.Equal(t, "CompleteAbort", l.state("a"))
		require.Zero(t, l.Stats().Markers)
		require.NoError(t, l.add("a", p, 2, "x"))
	})
}

// txncoord.T2
func TestTheNextCoordinatorRecognizesARepeatedInitProducerID(t *testing.T) {
	for _, exhausted := range []bool{false, true} {
		story(t, func(t *testing.T, w *world, l *lab) {
			p := l.mustInit("a")
			if exhausted {
				w.exhaust(t, l, "a")
				p.Epoch = lastUsableEpoch
			}
			next, err := l.init("a", p)
			require.NoError(t, err)
			for _, leaderEpoch := range []int32{3, 5} {
				l.regain(leaderEpoch)
				again, err := l.init("a", p)
				require.NoError(t, err)
				require.Equal(t, next, again)
			}
			l.mustInit("a")
			l.regain(7)
			for _, old := range []identity{p, next} {
				_, err = l.init("a", old)
				require.ErrorIs(t, err, kerr.ProducerFenced, "a successor has the id")
			}
		})
	}
}

// exhaust gives the coordinator an idle id that has used all its epochs, as a load of the log could.
func (w *world) exhaust(t *testing.T, l *lab, id string) {
	awaitCompletion()
	done := make(chan error)
	l.rt.Submit(0, func(s *Shard, now time.Time) coordinator.Result {
		tx := s.ids[id].next(CompleteCommit, now.UnixMilli())
		tx.producer.Epoch, tx.partitions, tx.lastEpoch = lastUsableEpoch, nil, lastUsableEpoch-1
		return s.write(id, tx)
	}, func(err error) { done <- err })
	require.NoError(t, <-done)
}

// txncoord.T4
func TestEpochOfAnOlderClientIsNotReassigned(t *testing.T) {
	story(t, func(t *testing.T, _ *world, l *lab) {
		p := l.mustInit("a")
		heir := l.mustInit("a") // which does not know that epochs can grow with transactions
		require.NoError(t, l.add("a", heir, 0, "x"))
		_, err := l.end("a", heir, 0, false)
		require.NoError(t, err)
		awaitCompletion()
		_, err = l.end("a", p, 2, false)
		require.ErrorIs(t, err, kerr.ProducerFenced, "it was not the last to end a transaction")
	})
}

// An open transaction blocks read_committed consumers, so an abort that the log refuses must be retried.
func TestRefusedTimeoutAbortIsRetried(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		require.NoError(t, l.add("a", l.mustInit("a"), 2, "x"))
		time.Sleep(59 * time.Second)
		w.log.FailAppends(kerr.NotEnoughReplicas)
		time.Sleep(time.Minute)
		synctest.Wait()
		require.Equal(t, "Ongoing", l.state("a"))
		w.log.FailAppends(nil)
		time.Sleep(time.Minute)
		synctest.Wait()
		require.Equal(t, "CompleteAbort", l.state("a"))
		require.Len(t, w.marks(), 1)
	})
}

func TestTimeoutIsCounted(t *testing.T) {
	story(t, func(t *testing.T, _ *world, l *lab) {
		require.NoError(t, l.add("a", l.mustInit("a"), 2, "x"))
		time.Sleep(time.Hour)
		require.EqualValues(t, 1, l.Stats().Timeouts)
	})
}

func TestIdleIdsExpire(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		p := l.mustInit("idle")
		q := l.mustInit("busy")
		time.Sleep(4 * 24 * time.Hour)
		require.NoError(t, l.add("busy", q, 2, "x"))
		_, err := l.end("busy", q, 2, true)
		require.NoError(t, err)
		time.Sleep(4 * 24 * time.Hour)
		require.ErrorIs(t, l.add("idle", p, 2, "x"), kerr.InvalidProducerIDMapping)
		require.Equal(t, "CompleteCommit", l.state("busy"))
		require.EqualValues(t, 1, l.Stats().IDs[CompleteCommit])
		require.Zero(t, l.Stats().IDs[Empty])
	})
}

// A failed write is retried only after a pause, however much is due to expire.
func TestExpiryThatTheLogRefuses(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		const ids = maxExpired + 100
		done := make(chan error, 1)
		l.rt.Submit(0, func(_ *Shard, now time.Time) coordinator.Result {
			r := coordinator.Result{Split: true}
			idle := txn{producer: identity{ID: 1}, previousID: -1, nextID: -1, startedMs: -1, updatedMs: now.UnixMilli()}
			for i := range ids {
				r.Records = append(r.Records, coordinator.Record{Key: encodeKey(fmt.Sprint(i)), Value: idle.encode(true)})
			}
			return r
		}, func(err error) { done <- err })
		require.NoError(t, <-done)
		w.log.FailAppends(kerr.NotEnoughReplicas)
		time.Sleep(8 * 24 * time.Hour)
		synctest.Wait()
		require.EqualValues(t, ids, l.Stats().IDs[Empty])
		w.log.FailAppends(nil)
		time.Sleep(time.Hour)
		synctest.Wait()
		require.Zero(t, l.Stats().IDs[Empty])
	})
}

// A leader may learn of a new topic before the coordinator does. The coordinator sends no marker to an unknown partition. It must
// therefore refuse to add one, or the transaction would stay open there for ever.
func TestAPartitionThatTheCoordinatorDoesNotKnowYet(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		p := l.mustInit("a")
		w.set(func() { w.gone[tps("new")[0]] = true })
		require.ErrorIs(t, l.add("a", p, 2, "old", "new"), kerr.UnknownTopicOrPartition)
		require.Equal(t, "Empty", l.state("a"), "the producer comes again with all of it")
		w.set(func() { delete(w.gone, tps("new")[0]) })
		require.NoError(t, l.add("a", p, 2, "old", "new"))
		_, err := l.end("a", p, 2, true)
		require.NoError(t, err)
		awaitCompletion()
		require.Len(t, w.marks(), 2)
	})
}

// txncoord.T6
func TestTheCommitOfAnInheritedTransactionAsksItsPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, asked := newWorld(), 0
		fenced, failure := false, errors.New("no leader")
		w.fenced = func(_ context.Context, _ int64, _ int16, partitions []model.TopicPartition) (bool, error) {
			asked++
			require.Equal(t, tps("x", "y"), partitions)
			return fenced, failure
		}
		old := w.start(t, 1)
		p, q := old.mustInit("commits"), old.mustInit("aborts")
		require.NoError(t, old.add("commits", p, 1, "x"))
		require.NoError(t, old.add("aborts", q, 1, "x"))
		r := old.mustInit("fenced")
		require.NoError(t, old.add("fenced", r, 1, "x", "y"))
		old.stop()
		w.log.Lead(homePartition, 3)
		l := w.start(t, 3)
		require.NoError(t, l.add("commits", p, 1, "y"))
		commit := func() error { _, err := l.end("commits", p, 1, true); return err }

		require.ErrorIs(t, commit(), kerr.CoordinatorLoadInProgress)
		fenced, failure = true, nil
		_, err := l.end("fenced", r, 1, true)
		require.ErrorIs(t, err, kerr.ProducerFenced)
		fenced = false
		require.NoError(t, commit())
		_, err = l.end("aborts", q, 1, false)
		require.NoError(t, err)

		awaitCompletion()
		require.NoError(t, l.add("commits", p, 1, "x"))
		require.NoError(t, commit())
		time.Sleep(time.Minute)
		require.Equal(t, "CompleteAbort", l.state("fenced"))
		require.Equal(t, 3, asked, "neither the next transaction nor an abort asks")
	})
}

// The partition has no leader at first, then one that has not seen the tier, and in the end it forgets the epoch (txncoord.T6).
func TestAnInheritedTransactionIsAbortedWhileItsProducerIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, asked := newWorld(), 0
		w.fenced = func(context.Context, int64, int16, []model.TopicPartition) (bool, error) {
			if asked++; asked == 1 {
				return false, errors.New("no leader")
			}
			return asked == 3, nil
		}
		old := w.start(t, 1)
		p := old.mustInit("a")
		require.NoError(t, old.add("a", p, 2, "x"))
		old.stop()
		w.log.Lead(homePartition, 3)
		l := w.start(t, 3)
		time.Sleep(5 * time.Second)
		require.Equal(t, "CompleteAbort", l.state("a"))
		for _, commit := range []bool{true, false} {
			_, err := l.end("a", p, 2, commit)
			require.ErrorIs(t, err, kerr.ProducerFenced)
		}
	})
}

// txncoord.T1
func TestDecisionDuringLoadIsDeliveredOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		old := w.start(t, 1)
		p := old.mustInit("a")
		w.log.Manual(true)
		require.ErrorIs(t, old.add("a", p, 0, "x"), kerr.CoordinatorNotAvailable, "not committed in time")
		_, _, opened, err := w.log.Bounds(homePartition)
		require.NoError(t, err)
		old.stop()
		w.log.Lead(homePartition, 3)
		l := w.start(t, 3)
		ended := make(chan error, 1)
		go func() {
			_, err := l.end("a", p, 0, true)
			ended <- err
		}()
		synctest.Wait()
		w.log.Commit(homePartition, opened)
		synctest.Wait()
		require.Empty(t, w.marks(), "what was loaded is committed, the decision is not")
		w.log.Manual(false)
		w.log.CommitAll()
		require.NoError(t, <-ended)
		awaitCompletion()
		require.Len(t, w.marks(), 1)
		require.Equal(t, "CompleteCommit", l.state("a"))
	})
}

func TestResignedCoordinatorRefusesRequests(t *testing.T) {
	story(t, func(t *testing.T, _ *world, l *lab) {
		p := l.mustInit("a")
		require.NoError(t, l.add("a", p, 2, "x"))
		l.Resigned(0, 2)
		synctest.Wait()
		_, err := l.init("a", noProducer)
		require.ErrorIs(t, err, kerr.NotCoordinator)
		_, err = l.end("a", p, 2, true)
		require.ErrorIs(t, err, kerr.NotCoordinator)
		require.ErrorIs(t, l.add("a", p, 2, "x"), kerr.NotCoordinator)
		require.Zero(t, l.Stats().IDs[Ongoing])
	})
}

func TestDeliveriesOfALostPartitionEnd(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		p := l.mustInit("a")
		require.NoError(t, l.add("a", p, 2, "x"))
		hold := make(chan struct{})
		w.set(func() { w.hold = hold })
		_, err := l.end("a", p, 2, true)
		require.NoError(t, err)
		synctest.Wait()
		l.Resigned(0, 2)
		w.log.Lead(homePartition, 3)
		l.Elected(0, 3)
		synctest.Wait()
		w.set(func() { w.hold, w.refuse[tps("x")[0]] = nil, kerr.NotLeaderForPartition })
		close(hold)
		synctest.Wait()
		w.set(func() { w.refuse[tps("x")[0]] = nil })
		awaitCompletion()
		require.Equal(t, []mark{{tps("x")[0], identity{ID: p.ID, Epoch: 1}, true, 3}}, w.marks(), "the marker of the first life was not sent again")
		require.Zero(t, l.Stats().Markers)
	})
}

// regain takes the partition of the transaction topic from the coordinator and gives it back in the epoch after the next.
func (l *lab) regain(epoch int32) {
	l.Resigned(0, epoch-1)
	l.w.log.Lead(homePartition, epoch)
	l.Elected(0, epoch)
	synctest.Wait()
}

// txncoord.T1: a coordinator that loses and regains its partition sends the markers again. The first delivery must not complete the transaction
// while markers of the second are in flight. They would end the next transaction of a client that keeps its epoch.
func TestOnlyTheLastDeliveryCompletesATransaction(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		p := l.mustInit("a")
		require.NoError(t, l.add("a", p, 0, "x"))
		hold := make(chan struct{})
		w.set(func() { w.hold = hold })
		_, err := l.end("a", p, 0, true)
		require.NoError(t, err)
		synctest.Wait() // the first request is on its way
		l.regain(3)
		for _, state := range []string{"PrepareCommit", "CompleteCommit"} {
			hold <- struct{}{} // one request is written
			awaitCompletion()
			require.Equal(t, state, l.state("a"))
		}
		require.Len(t, w.marks(), 2)
	})
}

// txncoord.T5: an abort without partitions has no markers to wait for, only its end to be written.
func TestAnEmptyAbortWhoseEndIsRefused(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		p := l.mustInit("a")
		l.regain(3)
		w.log.Manual(true)
		ended := make(chan error, 1)
		go func() { _, err := l.end("a", p, 2, false); ended <- err }()
		synctest.Wait()
		w.log.FailAppends(kerr.NotEnoughReplicas)
		w.log.CommitAll()
		require.NoError(t, <-ended)
		awaitCompletion()
		w.log.Manual(false)
		w.log.FailAppends(nil)
		awaitCompletion()
		require.Equal(t, "CompleteAbort", l.state("a"))
	})
}

func TestAnOldDeliveryCompletesNoLaterTransaction(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		p := l.mustInit("a")
		require.NoError(t, l.add("a", p, 2, "x"))
		second, err := l.end("a", p, 2, true)
		require.NoError(t, err)
		awaitCompletion()
		require.NoError(t, l.add("a", second, 2, "x"))
		w.set(func() { w.down = true })
		_, err = l.end("a", second, 2, false)
		require.NoError(t, err)
		l.complete(&delivery{Decision: Decision{TransactionalID: "a", Producer: second}}) // of the first one, which ended with this epoch
		awaitCompletion()
		require.Equal(t, "PrepareAbort", l.state("a"))
	})
}

// Nothing is committed while too few replicas are in sync, which is when an operator needs to see open transactions.
func TestATransactionIsDescribedWhileTheLogStandsStill(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		p := l.mustInit("a")
		w.log.Manual(true)
		require.ErrorIs(t, l.add("a", p, 2, "x"), kerr.CoordinatorNotAvailable)
		require.Equal(t, "Ongoing", l.state("a"))
	})
}

// A list fails while this broker leads a partition that it cannot read. It works again once another broker leads that one.
func TestListWithoutAPartition(t *testing.T) {
	story(t, func(t *testing.T, w *world, l *lab) {
		l.mustInit("a")
		w.log.FailReads(kerr.KafkaStorageError)
		l.Elected(1, 1)
		synctest.Wait()
		r := l.ListTransactions(t.Context(), kmsg.NewPtrListTransactionsRequest())
		require.Equal(t, kerr.CoordinatorNotAvailable.Code, r.ErrorCode)
		l.Resigned(1, 2)
		r = l.ListTransactions(t.Context(), kmsg.NewPtrListTransactionsRequest())
		require.Zero(t, r.ErrorCode)
		require.Len(t, r.TransactionStates, 1)
	})
}

func TestRequestsThatNameNothing(t *testing.T) {
	story(t, func(t *testing.T, _ *world, l *lab) {
		require.ErrorIs(t, l.add("noProducer's", identity{ID: 1}, 2, "x"), kerr.InvalidProducerIDMapping)
		require.ErrorIs(t, l.add("", identity{ID: 1}, 2, "x"), kerr.InvalidRequest)
		require.Equal(t, kerr.TransactionalIDNotFound.Code, l.Describe(t.Context(), "noProducer's").ErrorCode)
		id := "long"
		for ms, want := range map[int32]int16{0: kerr.InvalidTransactionTimeout.Code, 900_001: kerr.InvalidTransactionTimeout.Code, 900_000: 0} {
			q := initQuery(id, ms)
			require.Equal(t, want, l.InitProducerID(t.Context(), q).ErrorCode, "%d ms", ms)
		}
	})
}

func TestListRefusesAPatternThatCompilesOutOfProportion(t *testing.T) {
	story(t, func(t *testing.T, _ *world, l *lab) {
		q := kmsg.NewPtrListTransactionsRequest()
		q.TransactionalIDPattern = new(strings.Repeat("[ab]{1000}", 1000))
		require.Equal(t, kerr.InvalidRegularExpression.Code, l.ListTransactions(t.Context(), q).ErrorCode)
	})
}
