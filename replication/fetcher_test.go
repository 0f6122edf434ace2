package replication

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
)

// leader is node 1, whose answers the test gives one by one.
type leader struct {
	*testing.T
	fetchers *Fetchers
	requests chan *kmsg.FetchRequest
	answers  chan *kmsg.FetchResponse
	logs     []*follower
	// start and end are the bounds that the leader reports for each log.
	start, end int64
	cuts       int // how often logs were said to be cut
	// silent is the number of offset requests that get no answer.
	silent int
	// released counts how often the memory of an answer was freed.
	released atomic.Int64
}

// follower is a replica that follows in leader epoch 0 for ever.
type follower struct {
	SoleUser
	log *partition.Partition
	// disk, if set, delays the sync of a log start above 0 until it is closed.
	disk  chan struct{}
	full  atomic.Bool // that sync fails
	saved atomic.Int64
	pause time.Duration
}

func (f *follower) SyncLogStart() error {
	start := f.log.LogStartOffset()
	if f.disk != nil && start > 0 {
		<-f.disk
	}
	if f.full.Load() {
		return syscall.ENOSPC
	}
	f.saved.Store(start)
	return nil
}

func (f *follower) SavedLogStart() int64 { return f.saved.Load() }

func (f *follower) WhileFollowing(_ int32, fn func(*partition.Partition)) bool {
	fn(f.log)
	return true
}
func (*follower) LogChanged(LogChange)             {}
func (*follower) CaughtUp()                        {}
func (*follower) MatchedLeader(int32)              {}
func (*follower) ThrottleDelay() time.Duration     { return 0 }
func (f *follower) CatchUpPause(int) time.Duration { return f.pause }
func (*follower) FetchFailed(error)                {}

func (l *leader) Peer(int32) Peer { return l }
func (*leader) Close()            {}
func (l *leader) ReleaseAnswer()  { l.released.Add(1) }

// Do implements Peer.
func (l *leader) Do(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if q, ok := req.(*kmsg.ListOffsetsRequest); ok {
		if l.silent > 0 {
			l.silent--
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return l.listOffsets(q), nil
	}
	select {
	case l.requests <- req.(*kmsg.FetchRequest):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case a := <-l.answers:
		return a, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (l *leader) listOffsets(q *kmsg.ListOffsetsRequest) *kmsg.ListOffsetsResponse {
	resp := q.ResponseKind().(*kmsg.ListOffsetsResponse)
	for _, t := range q.Topics {
		rt := kmsg.NewListOffsetsResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewListOffsetsResponseTopicPartition()
			rp.Partition, rp.Offset = p.Partition, l.end
			if p.Timestamp == earliest {
				rp.Offset = l.start
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

var topicID = model.UUID{1}

// following runs a test with a node that follows the given number of partitions of one topic.
func following(t *testing.T, partitions int, fn func(l *leader)) {
	synctest.Test(t, func(t *testing.T) {
		cfg, _, err := config.Load(config.Options{Overrides: []string{"num.replica.fetchers=1"}})
		require.NoError(t, err)
		topic, err := cfg.Topic(nil)
		require.NoError(t, err)
		l := &leader{T: t, requests: make(chan *kmsg.FetchRequest), answers: make(chan *kmsg.FetchResponse)}
		l.fetchers = New(Options{NodeID: 2, Epoch: func() int64 { return 5 }, Config: func() *config.Replication { return &cfg.Replication }, Peers: l,
			Link: func(int32) Link { return l }, Logger: zap.NewNop(), Truncated: func() { l.cuts++ }})
		defer l.fetchers.Close()
		fs, files := memfs.New(), segment.NewCache(100)
		for i := range partitions {
			dir := fmt.Sprint("t-", i)
			require.NoError(t, fs.MkdirAll(dir, 0o755))
			log, err := partition.Open(t.Context(), partition.Options{FS: fs, Dir: dir, Config: topic, Files: files, CleanShutdown: true})
			require.NoError(t, err)
			defer log.Close()
			l.logs = append(l.logs, &follower{log: log})
		}
		l.fetchers.Change(nil, l.assignments())
		fn(l)
	})
}

func (l *leader) assignments(which ...int32) (out []Assignment) {
	for i, f := range l.logs {
		p := int32(i)
		if len(which) == 0 || which[0] == p {
			out = append(out, Assignment{Key: Key{Topic: topicID, Partition: p}, Name: model.TopicPartition{Topic: "t", Partition: p}, Leader: 1,
				Replica: f, Abilities: f})
		}
	}
	return out
}

// next returns the next request, in short: the partitions that it names and those that it forgets.
func (l *leader) next() (req *kmsg.FetchRequest, named, forgotten []int32) {
	req = <-l.requests
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			named = append(named, p.Partition)
		}
	}
	for _, t := range req.ForgottenTopics {
		forgotten = append(forgotten, t.Partitions...)
	}
	return req, named, forgotten
}

// answer completes the request with a session and the results of some partitions.
func (l *leader) answer(parts ...kmsg.FetchResponseTopicPartition) {
	r := kmsg.NewPtrFetchResponse()
	r.SessionID = 7
	if len(parts) > 0 {
		t := kmsg.NewFetchResponseTopic()
		t.TopicID, t.Partitions = topicID, parts
		r.Topics = append(r.Topics, t)
	}
	l.answers <- r
}

func about(p int32, change func(*kmsg.FetchResponseTopicPartition)) kmsg.FetchResponseTopicPartition {
	a := kmsg.NewFetchResponseTopicPartition()
	a.Partition = p
	change(&a)
	return a
}

func batchAt(t *testing.T, offset int64) []byte {
	b := record.NewBuilder(record.Options{BaseOffset: offset})
	b.Add(1, nil, []byte("x"))
	out, err := b.Finish()
	require.NoError(t, err)
	return out
}

func TestIncrementalFetchIncludesOnlyChangedPartitions(t *testing.T) {
	following(t, 3, func(l *leader) {
		req, named, _ := l.next()
		require.ElementsMatch(t, []int32{0, 1, 2}, named)
		require.Equal(t, []int32{0, 0}, []int32{req.SessionID, req.SessionEpoch})
		l.answer()
		req, named, _ = l.next()
		require.Empty(t, named, "nothing has moved")
		require.Equal(t, []int32{7, 1}, []int32{req.SessionID, req.SessionEpoch})
		l.answer(about(1, func(a *kmsg.FetchResponseTopicPartition) { a.RecordBatches = batchAt(t, 0) }))
		req, named, _ = l.next()
		require.Equal(t, []int32{1}, named)
		require.Equal(t, int64(1), req.Topics[0].Partitions[0].FetchOffset)
		l.answer(about(1, func(a *kmsg.FetchResponseTopicPartition) { a.HighWatermark = 1 }))
		_, named, _ = l.next()
		require.Empty(t, named, "the high watermark is not told")
		require.Equal(t, int64(1), l.logs[1].log.HighWatermark())
	})
}

// Partition changes interrupt a request that lacks them, but not several requests in a row.
func TestAssignmentChangeInterruptsTheFetch(t *testing.T) {
	following(t, 3, func(l *leader) {
		l.next()
		l.answer()
		l.next()
		begin := time.Now()
		time.Sleep(10 * time.Millisecond)
		l.fetchers.Change([]Key{{Topic: topicID, Partition: 0}}, nil)
		time.Sleep(10 * time.Millisecond)
		l.fetchers.Change([]Key{{Topic: topicID, Partition: 1}}, nil)
		req, named, forgotten := l.next()
		require.Equal(t, interruptAge+3*interruptAgePerPartition, time.Since(begin))
		require.Equal(t, []int32{2}, named)
		require.Empty(t, forgotten, "it is another session")
		require.Zero(t, req.SessionEpoch)
		time.Sleep(time.Second)
		begin = time.Now()
		l.fetchers.Change(nil, l.assignments(0))
		_, named, _ = l.next()
		require.Zero(t, time.Since(begin), "an old request is ended at once")
		require.ElementsMatch(t, []int32{0, 2}, named)
	})
}

func TestBusyFetcherKeepsItsSessionThroughChanges(t *testing.T) {
	following(t, 2, func(l *leader) {
		for epoch := range int32(30) {
			req, _, _ := l.next()
			require.Equal(t, epoch, req.SessionEpoch)
			l.fetchers.Change(nil, l.assignments(1))
			time.Sleep(7 * time.Millisecond)
			l.answer()
		}
	})
}

func TestLargeSessionIsBuiltInSteps(t *testing.T) {
	following(t, maxAdditions+2, func(l *leader) {
		req, first, _ := l.next()
		require.Len(t, first, maxAdditions)
		require.Zero(t, req.MaxWaitMillis, "the others must not wait")
		l.answer(about(first[0], func(a *kmsg.FetchResponseTopicPartition) { a.RecordBatches = batchAt(t, 0) }))
		req, second, _ := l.next()
		require.Len(t, second, 3, "the rest, and the one that has moved")
		require.Len(t, slices.Compact(slices.Sorted(slices.Values(append(first, second...)))), len(l.logs))
		require.Positive(t, req.MaxWaitMillis)

		l.answers <- kmsg.NewPtrFetchResponse()
		_, all, _ := l.next()
		require.Len(t, all, len(l.logs), "a leader without a session must hear of all at once")
	})
}

// A partition's error pauses only that partition. The request for the others does not prolong the pause.
func TestPartitionBacksOffAlone(t *testing.T) {
	following(t, 2, func(l *leader) {
		refused := about(0, func(a *kmsg.FetchResponseTopicPartition) { a.ErrorCode = kerr.UnknownLeaderEpoch.Code })
		l.next()
		l.answer(refused)
		req, named, forgotten := l.next()
		require.Empty(t, named)
		require.Equal(t, []int32{0}, forgotten)
		require.Equal(t, int32(minBackoff.Milliseconds()), req.MaxWaitMillis)
		time.Sleep(minBackoff)
		l.answer()
		_, named, forgotten = l.next()
		require.Equal(t, []int32{0}, named)
		require.Empty(t, forgotten)
		l.answer(refused)
		req, _, _ = l.next()
		require.Equal(t, int32(2*minBackoff.Milliseconds()), req.MaxWaitMillis)
	})
}

// A partition that is removed and added again between two requests is listed, not forgotten.
func TestPartitionIsReleasedAndFollowedAgain(t *testing.T) {
	following(t, 2, func(l *leader) {
		l.next()
		l.answer()
		l.next()
		l.fetchers.Change([]Key{{Topic: topicID, Partition: 0}, {Topic: topicID, Partition: 1}}, nil)
		l.fetchers.Change(nil, l.assignments(0))
		l.answer()
		_, named, forgotten := l.next()
		require.Equal(t, []int32{0}, named)
		require.Equal(t, []int32{1}, forgotten)
	})
}

// hold makes the follower of partition 0 hold records of an epoch up to an offset, and returns the next request.
func (l *leader) hold(upTo int64) *kmsg.FetchRequest {
	l.next()
	var batches []byte
	for o := range upTo {
		batches = append(batches, batchAt(l.T, o)...)
	}
	l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) { a.RecordBatches = batches }))
	req, _, _ := l.next()
	require.Equal(l, upTo, req.Topics[0].Partitions[0].FetchOffset)
	return req
}

// A diverged log is truncated at the point of divergence. The truncation is stored before fetching resumes.
func TestALogIsCutWhereItDiverges(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.hold(5)
		l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) {
			a.DivergingEpoch.Epoch, a.DivergingEpoch.EndOffset = 0, 3
			a.HighWatermark, a.RecordBatches = 5, batchAt(t, 5) // nothing else in the answer counts
		}))
		req, named, _ := l.next()
		require.Equal(t, []int32{0}, named)
		require.Equal(t, int64(3), req.Topics[0].Partitions[0].FetchOffset)
		require.Equal(t, 1, l.cuts)
		require.Zero(t, l.logs[0].log.HighWatermark())
	})
}

// A log that the leader's does not meet is moved to where it does.
func TestALogIsMovedIntoTheLeadersRange(t *testing.T) {
	for _, c := range []struct{ start, end, want int64 }{{0, 3, 3}, {8, 9, 8}, {5, 9, 5}} {
		following(t, 1, func(l *leader) {
			l.start, l.end = c.start, c.end
			l.hold(5)
			l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) { a.ErrorCode = kerr.OffsetOutOfRange.Code }))
			req, _, _ := l.next()
			require.Equal(t, c.want, req.Topics[0].Partitions[0].FetchOffset)
			require.Equal(t, 1, l.cuts)
			require.LessOrEqual(t, c.start, l.logs[0].log.LogStartOffset())
		})
	}
}

// A leader that vanishes between two questions holds its followers up no longer than with any other.
func TestListOffsetsTimeoutIsRetried(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.start, l.end, l.silent = 0, 3, 2
		l.hold(5)
		refused := about(0, func(a *kmsg.FetchResponseTopicPartition) { a.ErrorCode = kerr.OffsetOutOfRange.Code })
		for range l.silent {
			begin := time.Now()
			l.answer(refused)
			req, _, _ := l.next()
			require.Equal(t, int64(5), req.Topics[0].Partitions[0].FetchOffset)
			require.InDelta(t, l.fetchers.o.Config().SocketTimeout, time.Since(begin), float64(time.Second))
		}
		l.answer(refused)
		req, _, _ := l.next()
		require.Equal(t, int64(3), req.Topics[0].Partitions[0].FetchOffset)
	})
}

// If a leader refuses an offset within its reported bounds, the fetcher retries after a pause and leaves the log unchanged.
func TestALeaderThatContradictsItselfCostsNoRecords(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.start, l.end = 0, 9
		l.hold(5)
		begin := time.Now()
		l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) { a.ErrorCode = kerr.OffsetOutOfRange.Code }))
		require.Equal(t, int64(5), l.answerCheck(private.CheckResponse{}).Offset)
		require.Equal(t, int64(5), l.logs[0].log.LogEndOffset())
		require.GreaterOrEqual(t, time.Since(begin), minBackoff)
		require.Zero(t, l.cuts)
	})
}

// The fetcher ignores data that a former leader has read after it was replaced.
func TestRecordsOfAnotherLeaderAreLeftOut(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.hold(2)
		other := record.Batch(batchAt(t, 2))
		other.SetLeaderEpoch(1)
		l.answer(about(0, func(a *kmsg.FetchResponseTopicPartition) { a.RecordBatches = other }))
		l.next()
		require.Equal(t, int64(2), l.logs[0].log.LogEndOffset())
	})
}

func TestFetcherWithoutPartitionsFreesItsLastAnswer(t *testing.T) {
	following(t, 1, func(l *leader) {
		l.next()
		before := l.released.Load()
		l.fetchers.Change([]Key{{Topic: topicID}}, nil)
		l.answer()
		synctest.Wait()
		require.Greater(t, l.released.Load(), before)
	})
}
