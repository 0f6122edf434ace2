package broker

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/partition"
)

// watcher is a fetch session as the API keeps it, in short: partitions of which it names those that are not quiet.
type watcher struct {
	n       *clusterNode
	watch   Watch
	request FetchRequest
	topics  []string // the order in which they are named
	parts   map[string]*watchedTopic
}

type watchedTopic struct {
	FetchPartition
	place Watched
	quiet bool
}

func (n *clusterNode) watcher(request FetchRequest, topics ...string) *watcher {
	w := &watcher{n: n, request: request, topics: topics, parts: map[string]*watchedTopic{}}
	for _, name := range topics {
		p := &watchedTopic{FetchPartition: FetchPartition{Topic: TopicRef{Name: name}, MaxBytes: 1 << 20, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1, FollowerLogStartOffset: -1}}
		w.watch.Add(&p.place)
		p.Watched = &p.place
		w.parts[name] = p
	}
	return w
}

// begin sends a request. The returned function waits for the response and advances past its records.
func (w *watcher) begin(maxWait time.Duration) (answer func() []FetchedPartition) {
	for _, p := range w.watch.AppendMoved(nil) {
		w.parts[p.Topic.Name].quiet = false
	}
	r := w.request
	r.MaxWait, r.MinBytes, r.MaxBytes, r.Watch = maxWait, max(1, r.MinBytes), 1<<20, &w.watch
	for _, name := range w.topics {
		if p := w.parts[name]; p.quiet {
			r.Quiet++
		} else {
			r.Partitions = append(r.Partitions, p.FetchPartition)
		}
	}
	done := make(chan []FetchedPartition, 1)
	w.n.b.Fetch(context.Background(), r, func(out []FetchedPartition) { done <- out })
	return func() []FetchedPartition {
		out := <-done
		seen := map[string]bool{}
		for i := range out {
			var name string
			if i < len(r.Partitions) {
				require.Nil(w.n.c.t, out[i].Added)
				name = r.Partitions[i].Topic.Name
			} else {
				name = out[i].Added.Topic.Name
			}
			require.False(w.n.c.t, seen[name], "answered twice")
			seen[name] = true
			p := w.parts[name]
			p.quiet = out[i].Quiet
			if out[i].Read.Len() > 0 {
				require.False(w.n.c.t, p.quiet, "there may be more")
				p.Offset = out[i].Read.End(boundOf(&w.request))
			}
			out[i].Read.Release()
		}
		return out
	}
}

func boundOf(r *FetchRequest) partition.Isolation { return (&fetchOp{req: *r}).bound() }

// settle asks until everything is quiet.
func (w *watcher) settle() {
	for len(w.begin(0)()) > 0 {
	}
}

var (
	asConsumer = FetchRequest{ReplicaID: -1, AnyReplica: true}
	asFollower = FetchRequest{ReplicaID: 2, ReplicaEpoch: -1}
)

// Partitions without news cost a request nothing, and one that moves ends the wait at once.
func TestFetchSessionWaitsForOmittedPartitions(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		topics := []string{"a", "b", "c"}
		for _, name := range topics {
			c.createTopic(name, []int32{1})
			n.must(name, "0")
		}
		w := n.watcher(asConsumer, topics...)
		w.settle()
		require.Empty(t, w.begin(time.Second)(), "nobody has anything new")
		begin := time.Now()
		time.AfterFunc(5*time.Second, func() { n.produce("b", "1", 1, time.Minute) })
		out := w.begin(time.Minute)()
		require.Equal(t, 5*time.Second, time.Since(begin))
		require.Len(t, out, 1)
		require.Equal(t, "b", out[0].Added.Topic.Name)
		require.Equal(t, int64(2), w.parts["b"].Offset)
		n.must("c", "1") // between two requests
		w.begin(time.Minute)()
		require.Equal(t, 5*time.Second, time.Since(begin))
		require.Equal(t, int64(2), w.parts["c"].Offset)
	})
}

// Whatever the order of appends and requests, no record waits for the clock.
func TestFetchSessionMissesNoAppend(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.nodes[1]
		var topics []string
		ends := map[string]int64{}
		for i := range 5 {
			topics = append(topics, fmt.Sprint("t", i))
			c.createTopic(topics[i], []int32{1})
		}
		rng := rand.New(rand.NewPCG(1, 2))
		consumer, debug := n.watcher(asConsumer, topics...), n.watcher(FetchRequest{ReplicaID: debugConsumer, AnyReplica: true}, topics...)
		for range 500 {
			var answers []func() []FetchedPartition
			if rng.IntN(2) == 0 {
				answers = append(answers, consumer.begin(time.Second), debug.begin(time.Second))
			}
			for range 1 + rng.IntN(3) {
				name := topics[rng.IntN(len(topics))]
				n.must(name, "x")
				ends[name]++
			}
			for _, answer := range answers {
				answer()
			}
			for _, w := range []*watcher{consumer, debug} {
				before := time.Now()
				for behind := true; behind; {
					behind = false
					for name, end := range ends {
						behind = behind || w.parts[name].Offset < end
					}
					if behind {
						w.begin(time.Second)()
					}
				}
				require.Zero(t, time.Since(before))
			}
		}
	})
}

// A replica can still be looked up for a moment after it has retired. No later change would wake a session that waits on it.
func TestFetchSessionDoesNotWaitOnARetiredReplica(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("a", []int32{1})
		w := c.nodes[1].watcher(asConsumer, "a")
		w.settle()
		answer := w.begin(time.Minute)
		c.nodes[1].replica("a").retire()
		require.ErrorIs(t, answer()[0].Err, kerr.NotLeaderForPartition)
	})
}

// An idle partition can stay in a session for months, and the request that named it last may have been very large.
func TestFetchSessionKeepsNoOldRequest(t *testing.T) {
	var w Watch
	var idle Watched
	w.Add(&idle)
	first := &fetchOp{req: FetchRequest{Partitions: []FetchPartition{{Watched: &idle}}}}
	w.begin(first, &first.req)
	old := weak.Make(first)
	w.begin(&fetchOp{}, &FetchRequest{})
	require.Eventually(t, func() bool { runtime.GC(); return old.Value() == nil }, time.Minute, time.Millisecond)
	runtime.KeepAlive(&idle)
}

// Errors are told again and again, and are over when their cause is.
func TestFetchSessionRepeatsErrors(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("a", []int32{1})
		w := c.nodes[1].watcher(asConsumer, "a", "later")
		for range 3 {
			out := w.begin(time.Minute)()
			require.NotEmpty(t, out)
			require.ErrorIs(t, out[len(out)-1].Err, kerr.UnknownTopicOrPartition)
			require.False(t, out[len(out)-1].Quiet)
			if out[0].Err != nil {
				require.Len(t, out, 1, "the other one is quiet")
			}
		}
		c.createTopic("later", []int32{1})
		w.settle()
		require.True(t, w.parts["later"].quiet)
	})
}

// Every request reads the partitions in which the follower is out of sync. A lost leadership is reported at once.
func TestFollowersAreNeverQuietBeforeTheyAreInSync(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("a", []int32{1, 2})
		n := c.nodes[1]
		n.must("a", "x")
		time.Sleep(time.Second)
		incarnation := c.nodes[2].replica("a").Stored.Incarnation()
		c.nodes[2].shutDown(true)
		time.Sleep(time.Second)
		require.Equal(t, []int32{1}, c.partition("a").ISR)
		w := n.watcher(asFollower, "a")
		w.parts["a"].Offset, w.parts["a"].FollowerIncarnation = 1, incarnation
		for range 3 {
			out := w.begin(time.Second)()
			require.Len(t, out, 1)
			require.NoError(t, out[0].Err)
			require.False(t, out[0].Quiet)
		}
	})
}

// A follower of an idle partition does not name it, and is in sync all the same: from its last request on it has
// replica.lag.time.max.ms to fetch the next record.
func TestFollowerStaysInSyncForOmittedPartitions(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.createTopic("a", []int32{1, 2})
		n := c.nodes[1]
		n.must("a", "x")
		time.Sleep(time.Second)
		c.setCut(2, 1, true)    // from now on the test fetches in its place
		time.Sleep(time.Second) // a request that is under way would replace the test's session
		w := n.watcher(asFollower, "a")
		w.parts["a"].Offset, w.parts["a"].FollowerIncarnation = 1, c.nodes[2].replica("a").Stored.Incarnation()
		w.settle()
		for range 360 {
			require.Empty(t, w.begin(10*time.Second)())
		}
		require.Equal(t, []int32{1, 2}, c.partition("a").ISR)
		n.produce("a", "y", 1, time.Minute)
		time.Sleep(19 * time.Second)
		require.Equal(t, []int32{1, 2}, c.partition("a").ISR, "29 s after its last request")
		time.Sleep(17 * time.Second)
		require.Equal(t, []int32{1}, c.partition("a").ISR)
	})
}

// The client never reads the answer to a superseded request, so that request must not consume changes (broker.W3).
func TestSupersededFetchReceivesNoChanges(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("a", []int32{1})
		c.createTopic("b", []int32{1})
		n := c.nodes[1]
		w := n.watcher(asConsumer, "a", "b")
		w.settle()
		old, newer := w.begin(time.Second), w.begin(time.Minute)
		n.must("a", "x")
		require.Len(t, newer(), 1)
		n.must("b", "x")
		require.Empty(t, old())
		w.begin(time.Minute)()
		require.Equal(t, int64(1), w.parts["b"].Offset)
		w.watch.Remove(&w.parts["a"].place)
		n.must("a", "y")
		require.Empty(t, w.watch.AppendMoved(nil), "it was taken out")
		require.False(t, n.replica("a").HasWaitingConsumer())
	})
}

// A request may name its quiet partitions. Such a partition is read only if something about it has changed.
func TestNamedQuietPartitionIsReadOnlyAfterAChange(t *testing.T) {
	run(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.createTopic("a", []int32{1})
		n := c.nodes[1]
		n.must("a", "x")
		w := n.watcher(asConsumer, "a")
		w.settle()
		p := w.parts["a"]
		fetch := func() (res FetchedPartition, read bool) {
			r := asConsumer
			r.MaxBytes, r.Watch = 1<<20, &w.watch
			r.Partitions, r.Results = []FetchPartition{p.FetchPartition}, []FetchedPartition{{Quiet: true}}
			n.b.Fetch(t.Context(), r, func(out []FetchedPartition) { res = out[0] })
			res.Read.Release()
			return res, res.traffic != nil
		}
		res, read := fetch()
		require.False(t, read)
		require.True(t, res.Quiet)
		require.EqualValues(t, 1, res.Read.HighWatermark)

		p.MaxBytes--
		_, read = fetch()
		require.True(t, read)

		// The producer has its answer, and the Watch has not heard of the record yet.
		n.must("a", "y")
		w.watch.AppendMoved(nil)
		res, _ = fetch()
		require.Positive(t, res.size)
		require.EqualValues(t, 2, res.Read.HighWatermark)
	})
}
