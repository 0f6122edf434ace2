package replication_test

import (
	"context"
	"fmt"
	"io"
	"slices"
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
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/replication"
	"github.com/kbroker/kbroker/replication/isr"
)

// lagTime is replica.lag.time.max.ms. It is long, so that only the command wait makes a follower late.
const lagTime = 10 * time.Minute

// cluster is one partition on three brokers. It stands in for the controller, the network, and the leader's handler of requests.
type cluster struct {
	t *testing.T
	// without is the rule that the stand-ins break, or "".
	without string
	config  *config.Config
	brokers []*broker
	events  []string

	// These belong to the controller. eligible is the ELR, and delayed is "proposals", "answers" or "".
	leader                *broker
	epoch, partitionEpoch int32
	inSync, eligible      []int32
	delayed               string

	// These belong to the leader and its producer.
	tracker               *isr.Leader
	waiting, acknowledged []entry
	deletedBelow          int64
}

// entry is a record with its place in the log.
type entry struct {
	offset int64
	epoch  int32
	value  string
}

func (e entry) String() string { return fmt.Sprintf("%d:%s", e.offset, e.value) }

func newCluster(t *testing.T, without string) *cluster {
	c := &cluster{t: t, without: without, config: config.Default(), epoch: -1, inSync: []int32{1, 2, 3}}
	for _, id := range c.inSync {
		b := &broker{c: c, id: id, incarnation: 1, matchedIn: -1, skips: -1, turn: make(chan struct{})}
		b.openEmptyLog()
		b.start()
		t.Cleanup(b.stop)
		c.brokers = append(c.brokers, b)
	}
	c.elect(c.brokers[0], false)
	c.settle()
	return c
}

func (c *cluster) note(format string, args ...any) {
	c.events = append(c.events, fmt.Sprintf(format, args...))
}

// settle outlasts any backoff, so that each running follower has a request waiting.
func (c *cluster) settle() {
	time.Sleep(2 * c.config.Replication.FetchBackoff)
	synctest.Wait()
}

// elect begins a leader epoch. Stopped brokers leave the ISR, and writes that still wait are never acknowledged.
func (c *cluster) elect(b *broker, unclean bool) {
	require.Equal(c.t, unclean, !c.isElectable(b), "is the election unclean?")
	members := []int32{b.id}
	if slices.Contains(c.inSync, b.id) {
		members = slices.DeleteFunc(slices.Clone(c.inSync), func(id int32) bool { return c.brokers[id-1].fetchers == nil })
	}
	c.setISR(members)
	if unclean {
		c.eligible = nil
		c.acknowledged = slices.DeleteFunc(c.acknowledged, func(r entry) bool { return !slices.Contains(b.records(), r) })
	}
	c.leader, c.epoch, c.waiting, c.delayed = b, c.epoch+1, nil, ""
	require.NoError(c.t, b.log.BecomeLeader(c.epoch))
	minInSync, epochStart := int32(2), b.log.LogEndOffset()
	switch c.without {
	case "min-insync":
		minInSync = 1
	case "epoch-start":
		epochStart = 0
	}
	options := &isr.Options{Self: b.id, SelfEpoch: func() int64 { return 1 }, Cluster: c, Lag: lagTime, Base: time.Now()}
	c.tracker = isr.New(options, minInSync, c.assignment(), epochStart, time.Now())
	for _, each := range c.brokers {
		each.assign()
	}
}

func (c *cluster) isElectable(b *broker) bool {
	return slices.Contains(c.inSync, b.id) || slices.Contains(c.eligible, b.id)
}

// setISR keeps the members that leave electable while the ISR is smaller than min.insync.replicas (KIP-966).
func (c *cluster) setISR(members []int32) {
	c.eligible = append(c.eligible, c.inSync...)
	if len(members) >= 2 {
		c.eligible = nil
	}
	c.inSync = slices.Sorted(slices.Values(members))
	c.partitionEpoch++
}

func (c *cluster) assignment() isr.Assignment {
	a := isr.Assignment{LeaderEpoch: c.epoch, PartitionEpoch: c.partitionEpoch, ISR: c.inSync}
	for _, b := range c.brokers {
		a.Replicas = append(a.Replicas, isr.Replica{ID: b.id, Incarnation: b.incarnation})
	}
	return a
}

// Broker implements isr.Cluster.
func (c *cluster) Broker(id int32) isr.Broker {
	return isr.Broker{Epoch: 1, Alive: c.brokers[id-1].fetchers != nil}
}

// propose takes a proposal to the controller and its answer back, as far as neither is delayed.
func (c *cluster) propose(p *isr.Proposal) {
	defer c.advance()
	if p == nil {
		return
	}
	var members []int32
	for _, m := range p.ISR {
		members = append(members, m.Broker)
	}
	slices.Sort(members)
	if !slices.Equal(members, c.inSync) {
		c.note("leader proposes the ISR %v", members)
		if c.delayed != "proposals" {
			c.setISR(members)
		}
	}
	answer := isr.Answer{LeaderEpoch: c.epoch, PartitionEpoch: c.partitionEpoch, ISR: members}
	if c.delayed == "" || c.without == "waiting-for-the-controller" {
		c.tracker.Answer(p.ID, answer)
	}
}

// advance moves the leader's high watermark, and acknowledges the writes below it.
func (c *cluster) advance() {
	log := c.leader.log
	highWatermark := c.tracker.Advance(log.LogEndOffset(), log.HighWatermark(), time.Now())
	if c.without == "waiting-for-joiners" {
		highWatermark = log.LogEndOffset()
		for f := range c.tracker.Followers(time.Now()) {
			if f.InSync {
				highWatermark = max(log.HighWatermark(), min(highWatermark, f.LogEnd))
			}
		}
	}
	log.SetHighWatermark(highWatermark)
	for len(c.waiting) > 0 && c.waiting[0].offset < highWatermark {
		c.acknowledged, c.waiting = append(c.acknowledged, c.waiting[0]), c.waiting[1:]
	}
}

func (c *cluster) write(values []string) {
	for _, value := range values {
		builder := record.NewBuilder(record.Options{})
		builder.Add(1, nil, []byte(value))
		batch, err := builder.Finish()
		require.NoError(c.t, err)
		res, err := c.leader.log.AppendAsLeader(batch, c.epoch, partition.AppendOptions{ProduceVersion: 9})
		require.NoError(c.t, err)
		c.waiting = append(c.waiting, entry{res.LastOffset, c.epoch, value})
	}
	c.advance()
}

// fetch lets the waiting Fetch of a follower through, and reports whether there was one.
func (c *cluster) fetch(b *broker) bool {
	select {
	case b.turn <- struct{}{}:
		c.settle()
		return true
	default:
		return false
	}
}

// replicate lets all followers fetch often enough to truncate, copy, acknowledge and learn the high watermark.
func (c *cluster) replicate() {
	defer func(before []string) { c.events = before }(c.events)
	for range 6 {
		for _, b := range c.brokers {
			c.fetch(b)
		}
	}
}

// replaceDisk takes a follower out of the ISR, and gives it an empty log as a new incarnation.
func (c *cluster) replaceDisk(b *broker) {
	b.stop()
	b.openEmptyLog()
	if c.without != "incarnations" {
		b.incarnation++
		c.setISR(slices.DeleteFunc(slices.Clone(c.inSync), func(id int32) bool { return id == b.id }))
		c.tracker.Update(c.assignment(), c.leader.log.LogEndOffset(), time.Now())
	}
	b.start()
}

// serveFetch answers a follower as internal/broker does, without a session.
func (c *cluster) serveFetch(from int32, q *kmsg.FetchRequestTopicPartition) (a kmsg.FetchResponseTopicPartition, told string) {
	a, log := kmsg.NewFetchResponseTopicPartition(), c.leader.log
	epoch, end := log.EpochEnd(q.LastFetchedEpoch)
	comparesEpochs := q.LastFetchedEpoch >= 0 && c.without != "leader-epochs"
	switch {
	case q.FetchOffset >= log.LogStartOffset() && comparesEpochs && end >= 0 && (epoch < q.LastFetchedEpoch || end < q.FetchOffset):
		a.DivergingEpoch.Epoch, a.DivergingEpoch.EndOffset = epoch, end
		return a, fmt.Sprintf("epoch %d ends at %d", epoch, end)
	case q.FetchOffset < log.LogStartOffset() || q.FetchOffset > log.LogEndOffset():
		a.ErrorCode = kerr.OffsetOutOfRange.Code
		return a, "OFFSET_OUT_OF_RANGE"
	}
	position := isr.Fetch{Replica: from, Incarnation: protocol.Incarnation(&q.UnknownTags), BrokerEpoch: 1, Offset: q.FetchOffset, LogStart: q.LogStartOffset}
	proposal, err := c.tracker.Fetched(position, log.LogEndOffset(), log.HighWatermark(), time.Now())
	require.NoError(c.t, err)
	c.propose(proposal)
	var sent []entry
	for _, batch := range c.leader.batchesFrom(q.FetchOffset) {
		if batch.BaseOffset() != c.leader.skips {
			a.RecordBatches, sent = append(a.RecordBatches, batch...), append(sent, c.entryOf(batch))
		}
	}
	a.HighWatermark, a.LogStartOffset = log.HighWatermark(), log.LogStartOffset()
	return a, fmt.Sprintf("%v, HW %d", sent, a.HighWatermark)
}

func (c *cluster) serveCheck(from int32, check private.CheckRequest) private.CheckResponse {
	switch {
	case c.without == "leader-check":
		return private.CheckResponse{GapsBelow: check.End}
	case c.leader.damaged:
		c.note("%d asks the leader to check offset %d: damaged", from, check.Offset)
		return private.CheckResponse{ErrorCode: kerr.CorruptMessage.Code}
	}
	c.note("%d asks the leader to check offset %d: intact", from, check.Offset)
	return private.CheckResponse{Verified: true}
}

func (c *cluster) entryOf(batch record.Batch) (e entry) {
	decoder := record.NewDecoder(1 << 10)
	defer decoder.Release()
	for r, err := range batch.Records(decoder) {
		require.NoError(c.t, err)
		e = entry{r.Offset, batch.LeaderEpoch(), string(r.Value)}
	}
	return e
}

// broker implements replication.Follower, and the connection from its fetchers to the leader.
type broker struct {
	c           *cluster
	id          int32
	incarnation int64
	log         *partition.Partition
	fetchers    *replication.Fetchers // nil while it is stopped
	turn        chan struct{}         // lets one Fetch through
	matchedIn   int32
	// losesResponse is set if its connection breaks once the leader has read the next Fetch.
	losesResponse bool
	// damaged is set if its disk has lost records. skips is an offset that its responses leave out, or -1.
	damaged bool
	skips   int64
}

func (b *broker) openEmptyLog() {
	t, fs := b.c.t, memfs.New()
	topic, err := b.c.config.Topic(nil)
	require.NoError(t, err)
	require.NoError(t, fs.MkdirAll("t-0", 0o755))
	log, err := partition.Open(t.Context(), partition.Options{FS: fs, Dir: "t-0", Config: topic, Files: segment.NewCache(10), CleanShutdown: true})
	require.NoError(t, err)
	t.Cleanup(func() { log.Close() })
	b.log = log
}

func (b *broker) start() {
	b.fetchers = replication.New(replication.Options{
		NodeID: b.id, Epoch: func() int64 { return 1 }, Config: func() *config.Replication { return &b.c.config.Replication },
		Peers: b, Link: replication.LinksOver(b), Logger: zap.NewNop(),
		Truncated: func() { b.c.note("%d cuts its log, which now ends at %d", b.id, b.log.LogEndOffset()) },
		CommittedTruncated: func(_ model.TopicPartition, from, to int64) {
			b.c.note("%d reports the loss of the committed offsets %d to %d", b.id, from, to-1)
		},
	})
	b.assign()
}

func (b *broker) stop() {
	if b.fetchers != nil {
		b.fetchers.Close()
		b.fetchers = nil
	}
}

func (b *broker) assign() {
	switch c := b.c; {
	case b.fetchers == nil || c.leader == nil:
	case b == c.leader:
		b.fetchers.Change([]replication.Key{{}}, nil)
	default:
		b.fetchers.Change(nil, []replication.Assignment{{Leader: c.leader.id, LeaderEpoch: c.epoch, Incarnation: b.incarnation,
			Replica: b, Abilities: replication.SoleUser{}}})
	}
}

func (b *broker) batchesFrom(offset int64) (batches []record.Batch) {
	for offset < b.log.LogEndOffset() {
		read, err := b.log.Read(partition.ReadRequest{Offset: offset, MaxBytes: 1 << 20, MinOneBatch: true, UpTo: partition.LogEnd})
		require.NoError(b.c.t, err)
		data, err := read.Records.ReadAll()
		require.NoError(b.c.t, err)
		read.Release()
		for batch, err := range record.Split(data) {
			require.NoError(b.c.t, err)
			batches, offset = append(batches, batch), batch.NextOffset()
		}
	}
	return batches
}

func (b *broker) records() (records []entry) {
	for _, batch := range b.batchesFrom(b.log.LogStartOffset()) {
		records = append(records, b.c.entryOf(batch))
	}
	return records
}

func (b *broker) WhileFollowing(leaderEpoch int32, fn func(*partition.Partition)) bool {
	follows := b != b.c.leader && leaderEpoch == b.c.epoch
	if follows {
		fn(b.log)
	}
	return follows
}

func (b *broker) MatchedLeader(leaderEpoch int32) { b.matchedIn = leaderEpoch }
func (b *broker) SavedLogStart() int64            { return b.log.LogStartOffset() }
func (b *broker) FetchFailed(err error)           { b.c.t.Error(err) }
func (*broker) SyncLogStart() error               { return nil }
func (*broker) LogChanged(replication.LogChange)  {}
func (*broker) CaughtUp()                         {}
func (*broker) ThrottleDelay() time.Duration      { return 0 }
func (*broker) CatchUpPause(int) time.Duration    { return 0 }
func (b *broker) Peer(int32) replication.Peer     { return b }
func (*broker) Close()                            {}

// Do holds a Fetch until the story lets it through. Other requests are answered at once.
func (b *broker) Do(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if list, ok := req.(*kmsg.ListOffsetsRequest); ok {
		offset := b.c.leader.log.LogStartOffset()
		if wantsEnd := list.Topics[0].Partitions[0].Timestamp == -1; wantsEnd {
			offset = b.c.leader.log.LogEndOffset()
		}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset}}}}}, nil
	}
	fetch := req.(*kmsg.FetchRequest)
	if check, ok := private.CheckRequestOf(fetch); ok {
		verdict := b.c.serveCheck(b.id, check)
		return verdict.Answer(fetch), nil
	}
	select {
	case <-b.turn:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	q, line := &fetch.Topics[0].Partitions[0], len(b.c.events)
	a, told := b.c.serveFetch(b.id, q)
	b.c.events = slices.Insert(b.c.events, line, fmt.Sprintf("%d fetches offset %d after epoch %d: %s", b.id, q.FetchOffset, q.LastFetchedEpoch, told))
	if b.losesResponse {
		b.losesResponse = false
		b.c.note("the response is lost")
		return nil, io.ErrUnexpectedEOF
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{a}}}}, nil
}
