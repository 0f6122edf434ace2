package audit

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/record"
)

// fakeLog is what one replica serves. It is written in lines, one batch of one record each:
//
//	0 k=v          a value; "0 k" is a tombstone
//	1 p5 k=v       in a transaction of producer 5
//	2 commit p5    its end; also "abort p5", and "abort p5 from 0" where the log lists another beginning than it shows
//
// Like a broker it takes a producer's data up to the next marker for one transaction, whatever is missing between them.
type fakeLog struct {
	batches    []record.Batch
	aborted    []abortedRange
	start, end int64
	stable     int64
	fail       int16 // an error code in place of all this
	notYet     int   // how many of the next answers lack their records
}

type abortedRange struct{ producer, first, last int64 }

func parseLog(t *testing.T, text string) *fakeLog {
	t.Helper()
	l, open := &fakeLog{}, map[int64]int64{}
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) == 0 {
			continue
		}
		offset, err := strconv.ParseInt(f[0], 10, 64)
		require.NoError(t, err, line)
		l.end = offset + 1
		switch f[1] {
		case "start":
			l.start = offset
		case "end":
			l.end = offset
		case "commit", "abort":
			p := producerOf(t, f[2])
			b := record.EndTxnMarker(p, 0, 0, f[1] == "commit", 1)
			b.SetBaseOffset(offset)
			l.batches = append(l.batches, b)
			first, was := open[p]
			if len(f) == 5 {
				first, err = strconv.ParseInt(f[4], 10, 64)
				require.NoError(t, err, line)
				was = true
			}
			if was && f[1] == "abort" {
				l.aborted = append(l.aborted, abortedRange{p, first, offset})
			}
			delete(open, p)
		default:
			o := record.Options{BaseOffset: offset, ProducerID: -1}
			if len(f) == 3 {
				o.Idempotent, o.Transactional, o.ProducerID = true, true, producerOf(t, f[1])
				if _, was := open[o.ProducerID]; !was {
					open[o.ProducerID] = offset
				}
			}
			l.batches = append(l.batches, batchOf(t, o, f[len(f)-1]))
		}
	}
	if n := len(l.batches); l.end > l.start && (n == 0 || l.batches[n-1].NextOffset() < l.end) { // a cleaner keeps the last batch
		last := batchOf(t, record.Options{BaseOffset: l.end - 1, ProducerID: -1}, "removed")
		l.batches = append(l.batches, record.AppendRemnant(nil, last, false))
	}
	l.stable = l.end
	for _, first := range open {
		l.stable = min(l.stable, first)
	}
	return l
}

func producerOf(t *testing.T, text string) int64 {
	t.Helper()
	p, err := strconv.ParseInt(strings.TrimPrefix(text, "p"), 10, 64)
	require.NoError(t, err, text)
	return p
}

func batchOf(t *testing.T, o record.Options, text string) record.Batch {
	t.Helper()
	key, value, alive := strings.Cut(text, "=")
	b := record.NewBuilder(o)
	if alive {
		b.Add(1, []byte(key), []byte(value))
	} else {
		b.Add(1, []byte(key), nil)
	}
	batch, err := b.Finish()
	require.NoError(t, err)
	return batch
}

// answer serves two batches at a time, so that every reader has to go on.
func (l *fakeLog) answer(from int64, level int8) kmsg.FetchResponseTopicPartition {
	p := kmsg.NewFetchResponseTopicPartition()
	p.HighWatermark, p.LastStableOffset, p.LogStartOffset, p.ErrorCode = l.end, l.stable, l.start, l.fail
	if from < l.start || from > l.end {
		p.ErrorCode = kerr.OffsetOutOfRange.Code
	}
	if p.ErrorCode != 0 {
		return p
	}
	if l.notYet > 0 {
		l.notYet--
		return p
	}
	end, upTo := l.end, from
	if level == 1 {
		end = l.stable
	}
	count := 0
	for _, b := range l.batches {
		if b.NextOffset() > from && b.LastOffset() < end && count < 2 {
			count++
			p.RecordBatches = append(p.RecordBatches, b...)
			upTo = b.NextOffset()
		}
	}
	for _, a := range l.aborted {
		if level == 1 && a.last >= from && a.first < upTo {
			p.AbortedTransactions = append(p.AbortedTransactions, kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: a.producer, FirstOffset: a.first})
		}
	}
	return p
}

// fakeCluster is brokers 0 to 2 that serve these logs of partition 0 of a topic, over real connections.
type fakeCluster struct {
	*kfake.Cluster
	client *kgo.Client
	topic  [16]byte

	mu sync.Mutex // also held while a test changes a log
	// logs by broker; before is called with every request for one, and may change it.
	logs   map[int32]*fakeLog
	before func(broker int32, from int64)
	asked  int
}

const fakeTopic = "t"

func newFakeCluster(t *testing.T, logs ...string) *fakeCluster {
	t.Helper()
	kc, err := kfake.NewCluster(kfake.NumBrokers(len(logs)), kfake.SeedTopics(1, fakeTopic))
	require.NoError(t, err)
	t.Cleanup(kc.Close)
	c := &fakeCluster{Cluster: kc, logs: map[int32]*fakeLog{}}
	for i, text := range logs {
		c.logs[int32(i)] = parseLog(t, text)
	}
	kc.ControlKey(int16(kmsg.Fetch), c.fetch)
	kc.ControlKey(int16(kmsg.ListOffsets), c.listOffsets)
	c.client, err = kgo.NewClient(kgo.SeedBrokers(kc.ListenAddrs()...))
	require.NoError(t, err)
	t.Cleanup(c.client.Close)
	c.topic = kc.TopicInfo(fakeTopic).TopicID
	return c
}

func (c *fakeCluster) fetch(r kmsg.Request) (kmsg.Response, error, bool) { //nolint:revive // the signature is kfake's
	c.KeepControl()
	c.mu.Lock()
	defer c.mu.Unlock()
	req, broker := r.(*kmsg.FetchRequest), c.CurrentNode()
	want := req.Topics[0].Partitions[0]
	if c.asked++; c.before != nil {
		c.before(broker, want.FetchOffset)
	}
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	t := kmsg.NewFetchResponseTopic()
	t.Topic, t.TopicID = req.Topics[0].Topic, req.Topics[0].TopicID
	t.Partitions = append(t.Partitions, c.logs[broker].answer(want.FetchOffset, req.IsolationLevel))
	resp.Topics = append(resp.Topics, t)
	return resp, nil, true
}

// listOffsets answers as if broker 0 led the partition.
func (c *fakeCluster) listOffsets(r kmsg.Request) (kmsg.Response, error, bool) { //nolint:revive // the signature is kfake's
	c.KeepControl()
	c.mu.Lock()
	defer c.mu.Unlock()
	req := r.(*kmsg.ListOffsetsRequest)
	resp, t, p := req.ResponseKind().(*kmsg.ListOffsetsResponse), kmsg.NewListOffsetsResponseTopic(), kmsg.NewListOffsetsResponseTopicPartition()
	p.Offset = c.logs[0].stable
	if req.Topics[0].Partitions[0].Timestamp == -2 {
		p.Offset = c.logs[0].start
	}
	t.Topic, t.Partitions = req.Topics[0].Topic, append(t.Partitions, p)
	resp.Topics = append(resp.Topics, t)
	return resp, nil, true
}

func (c *fakeCluster) replica(broker int32) *Replica {
	return &Replica{Client: c.client, Topic: fakeTopic, TopicID: c.topic, Broker: broker}
}

// brokers lists the brokers that have a log.
func (c *fakeCluster) brokers() []int32 { return slices.Sorted(maps.Keys(c.logs)) }

// describe writes a batch as it stands in a log's text, with "!" before aborted data.
func describe(t *testing.T, e Entry) string {
	t.Helper()
	switch e.Marker {
	case Commit:
		return fmt.Sprintf("%d commit", e.BaseOffset())
	case Abort:
		return fmt.Sprintf("%d abort from %d", e.BaseOffset(), e.First)
	case NoMarker:
	}
	text := fmt.Sprint(e.BaseOffset(), " ")
	if e.Aborted {
		text += "!"
	}
	d := record.NewDecoder(1 << 20)
	defer d.Release()
	for r, err := range e.Records(d) {
		require.NoError(t, err)
		if text += string(r.Key); r.Value != nil {
			text += "=" + string(r.Value)
		}
	}
	return text
}
