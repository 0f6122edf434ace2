package broker

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

// onLogReads restarts a broker on a disk that calls fn for each read of a segment.
func (n *clusterNode) onLogReads(fn func(path string)) {
	n.shutDown(false)
	n.faults = faultfs.New(n.fs, 1)
	n.faults.SetReadHook(func(c faultfs.Call) error {
		if strings.HasSuffix(c.Path, ".log") {
			fn(c.Path)
		}
		return nil
	})
	n.start()
}

// numberedTopics creates topics of one partition and returns their names.
func (c *cluster) numberedTopics(count int, replicas []int32, configs ...string) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprint("t", i))
		c.createTopic(names[i], replicas, configs...)
	}
	return names
}

// parkedFetch is a request for whole topics, with or without a session.
type parkedFetch struct {
	op    *fetchOp
	bytes chan int // of the answer
}

// park sends a request that begins at offset 0 of each topic. With a session, it leaves out the empty ones.
func (n *clusterNode) park(req FetchRequest, session bool, topics ...string) *parkedFetch {
	w := n.watcher(req, topics...)
	req.MaxBytes = 1 << 20
	if session {
		req.Watch = &w.watch
		w.begin(0)()
	}
	for _, name := range topics {
		p := w.parts[name].FetchPartition
		p.Offset = 0
		if !session {
			p.Watched = nil
		}
		if w.parts[name].quiet {
			req.Quiet++
		} else {
			req.Partitions = append(req.Partitions, p)
		}
	}
	f := &parkedFetch{bytes: make(chan int, 1)}
	n.b.Fetch(n.c.t.Context(), req, func(out []FetchedPartition) {
		sum := 0
		for i := range out {
			sum += out[i].Read.Len()
		}
		releaseAll(out)
		f.bytes <- sum
	})
	if watched := firstWatched(&req, w, topics[0]); watched != nil {
		watched.watch.mu.Lock()
		defer watched.watch.mu.Unlock()
		f.op, _ = watched.watch.mu.op.(*fetchOp)
	}
	return f
}

// firstWatched returns the place of a request's first topic. A request without a session gets it only when it begins to wait.
func firstWatched(req *FetchRequest, w *watcher, topic string) *Watched {
	if req.Watch != nil {
		return &w.parts[topic].place
	}
	return req.Partitions[0].Watched
}

// answered reports whether the request has its answer once the broker is at rest.
func (f *parkedFetch) answered() bool {
	synctest.Wait()
	return len(f.bytes) > 0
}

// Writes neither wake a request nor cause a read, until the one that brings it to its minimum.
func TestWritesOnlyCountForAWaitingFetch(t *testing.T) {
	for name, tc := range map[string]struct {
		req      FetchRequest
		replicas []int32
	}{
		"consumer":               {asConsumer, []int32{1}},
		"read_committed":         {FetchRequest{ReplicaID: -1, ReadCommitted: true}, []int32{1}},
		"reader of the log end":  {FetchRequest{ReplicaID: debugConsumer}, []int32{1}},
		"consumer of a follower": {asConsumer, []int32{2, 1}},
	} {
		for _, session := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, session %t", name, session), func(t *testing.T) {
				run(t, func(t *testing.T) {
					const writes = 60
					c := newCluster(t, len(tc.replicas), noTailCache, unsynced)
					var reads atomic.Int64
					c.nodes[1].onLogReads(func(string) { reads.Add(1) })
					topics, leader := c.numberedTopics(20, tc.replicas), c.nodes[tc.replicas[0]]
					time.Sleep(time.Second)
					req := tc.req
					req.MinBytes, req.MaxWait = int32(writes*len(batchOf(t, "x"))), time.Hour
					f := c.nodes[1].park(req, session, topics...)
					for i := range writes - 1 {
						leader.must(topics[i%len(topics)], "x")
					}
					time.Sleep(time.Second) // a follower learns the high watermark late
					require.False(t, f.answered())
					require.False(t, f.op.retried)
					require.Zero(t, reads.Load())
					begin := time.Now()
					leader.must(topics[0], "x")
					require.EqualValues(t, req.MinBytes, <-f.bytes)
					require.LessOrEqual(t, time.Since(begin), time.Second)
					if !req.ReadCommitted && len(tc.replicas) == 1 { // A follower counts the last record before it is committed, and reads twice.
						require.Zero(t, reads.Load(), "the records begin where the log ended")
					}
					require.LessOrEqual(t, reads.Load(), int64(2*len(topics)))
				})
			})
		}
	}
}

// The same holds for a follower with a large replica.fetch.min.bytes.
func TestWritesOnlyCountForAWaitingFollower(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2, "replica.fetch.min.bytes=100000", noTailCache, unsynced)
		var reads atomic.Int64
		c.nodes[1].onLogReads(func(string) { reads.Add(1) })
		topics := c.numberedTopics(20, []int32{1, 2})
		time.Sleep(5 * time.Second)
		for i := range 60 {
			require.NoError(t, (<-c.nodes[1].produce(topics[i%len(topics)], "x", 1, time.Minute)).err)
			synctest.Wait()
		}
		require.Zero(t, reads.Load())
		time.Sleep(5 * time.Second)
		require.EqualValues(t, 3, c.nodes[1].replica(topics[0]).Log().HighWatermark())
	})
}

// Records behind an open transaction make the count too high. A write then costs a read of its own partition at most.
func TestAWrongCountCostsOnePartition(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1, noTailCache, unsynced)
		n := c.nodes[1]
		var reads atomic.Int64
		n.onLogReads(func(string) { reads.Add(1) })
		topics := c.numberedTopics(20, []int32{1})
		for _, name := range topics[1:] {
			n.must(name, "x")
		}
		const transactions = 30
		for id := range int64(transactions + 1) {
			n.transactional("t0", id)
		}
		f := n.park(FetchRequest{ReplicaID: -1, ReadCommitted: true, MinBytes: 10_000, MaxWait: time.Hour}, true, topics...)
		reads.Store(0)
		n.must("t0", strings.Repeat("x", 20_000))
		require.False(t, f.answered())
		require.Zero(t, reads.Load(), "the last stable offset has not moved")
		commit := func(id int64) {
			req := MarkerRequest{Marker: model.Marker{ProducerID: id, Commit: true}, Partitions: []model.TopicPartition{{Topic: "t0"}}}
			require.NoError(t, n.b.WriteMarkers(t.Context(), []MarkerRequest{req})[0][0])
		}
		for id := range int64(transactions) {
			commit(id)
			require.False(t, f.answered())
		}
		require.LessOrEqual(t, reads.Load(), int64(len(topics)+2*transactions))
		commit(transactions)
		require.True(t, f.answered())
		require.Greater(t, <-f.bytes, 20_000)
	})
}

// Writes to a partition that has reached its own limit add nothing.
func TestAFullPartitionDoesNotWakeAFetch(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1, noTailCache, unsynced)
		n := c.nodes[1]
		var reads atomic.Int64
		n.onLogReads(func(string) { reads.Add(1) })
		c.createTopic("a", []int32{1})
		w := n.watcher(FetchRequest{ReplicaID: -1, MinBytes: 1000}, "a")
		w.parts["a"].MaxBytes = 100
		n.must("a", strings.Repeat("x", 200))
		begin := time.Now()
		answer := w.begin(time.Minute)
		reads.Store(0)
		for range 50 {
			n.must("a", strings.Repeat("x", 200))
			synctest.Wait()
		}
		require.Zero(t, reads.Load())
		answer()
		require.Equal(t, time.Minute, time.Since(begin))
	})
}

// A read that waits for the disk delays neither the producer nor the follower whose request has woken the fetch. The
// fetch ends with the first read after its deadline, although writes keep coming.
func TestASlowFetchDelaysNobodyAndKeepsItsDeadline(t *testing.T) {
	for _, replicas := range [][]int32{{1}, {1, 2}} {
		t.Run(fmt.Sprint(len(replicas), " replicas"), func(t *testing.T) {
			run(t, func(t *testing.T) {
				const slowRead, maxWait = 100 * time.Millisecond, 500 * time.Millisecond
				c := newCluster(t, 2, noTailCache)
				n := c.nodes[1]
				n.onLogReads(func(path string) {
					if strings.Contains(path, "cold-0") {
						time.Sleep(slowRead)
					}
				})
				c.createTopic("cold", []int32{1})
				c.createTopic("hot", replicas)
				n.must("cold", "x")
				n.must("hot", "x")
				f := n.park(FetchRequest{ReplicaID: -1, MinBytes: 1 << 20, MaxWait: maxWait}, true, "cold", "hot")
				begin := time.Now()
				for !f.answered() {
					before := time.Now()
					n.must("hot", "x")
					n.replica("cold").WakeReaders() // the worst case: every write needs a slow read
					require.Equal(t, before, time.Now())
					require.LessOrEqual(t, time.Since(begin), maxWait+2*slowRead)
					time.Sleep(5 * time.Millisecond)
				}
				require.GreaterOrEqual(t, time.Since(begin), maxWait)
			})
		})
	}
}

// A read stays in one segment. As in Kafka, a consumer with a backlog does not wait at the end of each.
func TestFetchDoesNotWaitAtTheEndOfAnOlderSegment(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		c.createTopic("a", []int32{1}, "segment.ms", "1000")
		n.must("a", "x")
		f := n.park(FetchRequest{ReplicaID: -1, MinBytes: 1 << 20, MaxWait: time.Hour}, true, "a")
		time.Sleep(time.Minute)
		require.False(t, f.answered())
		n.must("a", "y")
		require.Len(t, n.replica("a").Log().Segments(), 2)
		require.True(t, f.answered())
	})
}

// Whatever the sizes and the order of writes, a request is answered exactly when it has its minimum.
func TestFetchIsAnsweredExactlyAtItsMinimum(t *testing.T) {
	for seed := range uint64(20) {
		run(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			c := newCluster(t, 2)
			n := c.nodes[1]
			topics := c.numberedTopics(4, []int32{1, 2}[:1+rng.IntN(2)])
			written := 0
			write := func() {
				value := strings.Repeat("x", rng.IntN(500))
				n.must(topics[rng.IntN(len(topics))], value)
				written += len(batchOf(t, value))
			}
			for range rng.IntN(4) {
				write()
			}
			req := FetchRequest{ReplicaID: -1, ReadCommitted: rng.IntN(2) == 0, MinBytes: 1 + rng.Int32N(10_000), MaxWait: time.Hour}
			f := n.park(req, rng.IntN(2) == 0, topics...)
			for written < int(req.MinBytes) {
				require.False(t, f.answered(), "seed %d", seed)
				if rng.IntN(5) == 0 {
					n.replica(topics[rng.IntN(len(topics))]).WakeReaders()
				}
				write()
			}
			require.True(t, f.answered(), "seed %d", seed)
			require.Equal(t, written, <-f.bytes, "seed %d", seed)
		})
	}
}

// An error ends the wait at once, also for a request that has counted bytes and has been woken before.
func TestAnErrorEndsTheWaitForMinBytes(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		c.createTopic("a", []int32{1})
		answer := n.watcher(FetchRequest{ReplicaID: -1, MinBytes: 1000}, "a").begin(time.Hour)
		n.must("a", "x")
		n.replica("a").WakeReaders()
		synctest.Wait()
		begin := time.Now()
		n.replica("a").retire()
		require.ErrorIs(t, answer()[0].Err, kerr.NotLeaderForPartition)
		require.Equal(t, begin, time.Now())
	})
}

// The requests of a session share a timer. Each still gets exactly its own time, whatever the earlier ones asked for.
func TestEachFetchOfASessionHasItsOwnDeadline(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		c.createTopic("a", []int32{1})
		w, rng := n.watcher(asConsumer, "a"), rand.New(rand.NewPCG(1, 2))
		for range 200 {
			wait := time.Duration(1+rng.IntN(6000)) * time.Millisecond
			begin, answer := time.Now(), w.begin(wait)
			if rng.IntN(3) > 0 {
				wait /= 10
				time.Sleep(wait)
				n.must("a", "x")
			}
			answer()
			require.Equal(t, wait, time.Since(begin))
			time.Sleep(time.Duration(rng.IntN(2)) * time.Second)
		}
		begin, superseded, newer := time.Now(), w.begin(2*time.Second), w.begin(time.Second)
		newer()
		require.Equal(t, time.Second, time.Since(begin))
		superseded()
		require.Equal(t, 2*time.Second, time.Since(begin))
	})
}
