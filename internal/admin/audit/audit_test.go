package audit

import (
	"context"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/test/long"
)

// summary writes a report in lines.
func summary(r *Report) string {
	var lines []string
	for _, f := range slices.Concat(r.Findings, r.Notes) {
		text := string(f.Kind)
		if f.Key != nil {
			text += " " + string(f.Key)
		}
		for _, s := range f.Replicas {
			text += fmt.Sprintf(" | %s", s.Has)
			if s.Offset >= 0 {
				text += fmt.Sprint(" ", s.Offset)
			}
		}
		lines = append(lines, text)
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func (c *fakeCluster) partition() Partition {
	return Partition{Topic: fakeTopic, TopicID: c.topic, Replicas: c.brokers(), Compacted: true}
}

func (c *fakeCluster) audit(t *testing.T, a Auditor, p Partition) *Report {
	t.Helper()
	a.Client = c.client
	r, err := a.Audit(t.Context(), p)
	require.NoError(t, err)
	return r
}

func TestAudit(t *testing.T) {
	for _, tc := range []struct {
		name string
		logs []string
		want string
	}{
		{"cleaned at different times", []string{
			"0 a=1 \n 1 b=1 \n 2 a \n 3 b=2 \n 4 end",
			"2 a \n 3 b=2 \n 4 end",
			"3 b=2 \n 4 end",
		}, ""},
		{"aborted data cleaned on one", []string{
			"0 p5 a=bad \n 1 abort p5 \n 2 x=1",
			"1 abort p5 \n 2 x=1",
			"2 x=1",
		}, ""},
		{"tombstone missed", []string{
			"0 k=v \n 2 x=1",
			"1 k \n 2 x=1",
			"2 x=1",
		}, "deleted key is alive k | value 0 | tombstone 1 | nothing"},
		{"tombstone missed, and gone everywhere", []string{
			"2 x=1", "0 k=v \n 2 x=1", "2 x=1",
		}, "deleted key is alive k | nothing | value 0 | nothing"},
		{"ABORT missed, the next transaction committed", []string{
			"0 p5 k=bad \n 4 p5 good=1 \n 5 commit p5",
			"4 p5 good=1 \n 5 commit p5",
			"4 p5 good=1 \n 5 commit p5",
		}, "aborted or deleted data is committed k | value 0 | nothing | nothing"},
		{"ABORT missed, others have it still", []string{
			"0 p5 k=bad \n 4 p5 good=1 \n 5 commit p5",
			"0 p5 k=bad \n 2 abort p5 \n 4 p5 good=1 \n 5 commit p5",
			"2 abort p5 \n 4 p5 good=1 \n 5 commit p5",
		}, "aborted data is committed k | value 0 | aborted value 0 | nothing"},
		{"COMMIT missed, the next transaction aborted", []string{
			"3 c=newer \n 5 abort p5 from 0 \n 6 x=1",
			"3 c=newer \n 4 p5 c=bad \n 5 abort p5 \n 6 x=1",
			"3 c=newer \n 5 abort p5 from 4 \n 6 x=1",
		}, "aborted transaction begins earlier | beginning of the aborted transaction 0 | beginning of the aborted transaction 4 | beginning of the aborted transaction 4"},
		{"COMMIT missed, its data is nowhere superseded", []string{
			"0 p5 c=good \n 5 abort p5 \n 6 x=1",
			"0 p5 c=good \n 1 commit p5 \n 5 abort p5 from 4 \n 6 x=1",
			"0 c=good \n 5 abort p5 from 4 \n 6 x=1",
		}, "committed data is aborted c | aborted value 0 | value 0 | value 0\n" +
			"committed data is aborted | beginning of the aborted transaction 0 | beginning of the aborted transaction 4 | beginning of the aborted transaction 4"},
		{"copied after the beginning of an aborted transaction was cleaned away", []string{
			"5 abort p5 from 0 \n 6 x=1", "5 abort p5 from 0 \n 6 x=1", "5 abort p5 from 3 \n 6 x=1",
		}, ""},
		{"newest value lost", []string{
			"0 k=1 \n 4 end", "0 k=1 \n 3 k=2", "3 k=2",
		}, "newest value is missing k | value 0 | value 3 | value 3"},
		{"other record at the same offset", []string{
			"0 k=1", "0 k=2",
		}, "different records at one offset k | value 0 | value 0"},
		{"retention got further on one", []string{
			"0 a=1 \n 1 b=1 \n 2 c=1", "2 start \n 2 c=1",
		}, "log starts differ | log start 0 | log start 2"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newFakeCluster(t, tc.logs...)
			r := c.audit(t, Auditor{}, c.partition())
			require.Equal(t, tc.want, summary(r))
			require.Empty(t, r.Unread)
		})
	}
}

// The audit finds a replica that waits for a marker that no longer exists, even on the leader.
func TestStuckStableOffset(t *testing.T) {
	c := newFakeCluster(t, "0 p5 s=val \n 3 s=newer \n 4 x=1", "3 s=newer \n 4 x=1", "3 s=newer \n 4 x=1")
	r := c.audit(t, Auditor{}, c.partition())
	require.Equal(t, "last stable offset is stuck | last stable offset 0 | last stable offset 5 | last stable offset 5", summary(r))
}

func TestOpenTransactionIsNoFault(t *testing.T) {
	log := "0 a=1 \n 1 p5 a=2 \n 2 b=1"
	c := newFakeCluster(t, log, log, "0 a=1 \n 1 p5 a=2 \n 2 end")
	r := c.audit(t, Auditor{}, c.partition())
	require.Empty(t, summary(r))
	require.Empty(t, r.Unread)
}

// Replicas that all wait for the same marker agree with each other, so the audit must ask the coordinators.
func TestTransactionThatHangsEverywhere(t *testing.T) {
	log := "0 a=1 \n 1 p5 a=2 \n 2 b=1"
	c := newFakeCluster(t, log, log, log)
	last := time.Now().Add(-time.Hour)
	c.ControlKey(int16(kmsg.DescribeProducers), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := r.ResponseKind().(*kmsg.DescribeProducersResponse)
		resp.Topics = []kmsg.DescribeProducersResponseTopic{{Topic: fakeTopic, Partitions: []kmsg.DescribeProducersResponseTopicPartition{{
			ActiveProducers: []kmsg.DescribeProducersResponseTopicPartitionActiveProducer{{ProducerID: 5, CurrentTxnStartOffset: 1, LastTimestamp: last.UnixMilli()}},
		}}}}
		return resp, nil, true
	})
	require.Equal(t, "last stable offset is stuck | last stable offset 1 | last stable offset 1 | last stable offset 1", summary(c.audit(t, Auditor{}, c.partition())))
	last = time.Now().Add(-time.Minute) // it may be one that has just begun, and whose coordinator we must not ask
	require.Empty(t, summary(c.audit(t, Auditor{}, c.partition())))
	last = time.Now().Add(-time.Hour)
	c.ControlKey(int16(kmsg.ListTransactions), func(r kmsg.Request) (kmsg.Response, error, bool) {
		resp := r.ResponseKind().(*kmsg.ListTransactionsResponse)
		resp.TransactionStates = []kmsg.ListTransactionsResponseTransactionState{{TransactionalID: "x", ProducerID: 5, TransactionState: "Ongoing"}}
		return resp, nil, true
	})
	require.Empty(t, summary(c.audit(t, Auditor{}, c.partition())))
}

func TestReplicasThatCannotBeJudged(t *testing.T) {
	c := newFakeCluster(t, "0 a=1", "0 a=1", "0 b=1")
	c.logs[2].fail = kerr.TopicAuthorizationFailed.Code
	r := c.audit(t, Auditor{}, c.partition())
	require.Empty(t, r.Findings)
	require.Len(t, r.Unread, 1)
	require.ErrorIs(t, r.Unread[2], kerr.TopicAuthorizationFailed)
	require.Equal(t, int64(2), r.Records)
}

// A broker that dies meanwhile costs its time-outs once, not for every partition.
func TestBrokerThatCannotBeReachedIsTriedOnce(t *testing.T) {
	c := newFakeCluster(t, "0 a=1", "0 a=1", "0 a=1")
	const partitions = 20
	var dials atomic.Int32
	refused := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()[0]), kgo.RequestRetries(0), kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == c.ListenAddrs()[2] {
			dials.Add(1)
			return nil, refused
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}))
	require.NoError(t, err)
	defer cl.Close()
	a := Auditor{Client: cl}
	for range partitions {
		r, err := a.Audit(t.Context(), c.partition())
		require.NoError(t, err)
		require.ErrorIs(t, r.Unread[2], syscall.ECONNREFUSED)
		require.Equal(t, int64(2), r.Records)
	}
	require.Less(t, dials.Load(), int32(partitions/2), "the client, too, tries it now and then when it looks for brokers")
}

// A tombstone that is written and removed during the audit must not count as missed.
func TestLogCleanedWhileItIsRead(t *testing.T) {
	clean := "1 x=1 \n 3 y=1"
	c := newFakeCluster(t, "0 k=1 \n 1 x=1", clean)
	c.before = func(broker int32, from int64) {
		if broker == 0 && from == 2 {
			c.logs[0] = parseLog(t, clean)
		}
	}
	r := c.audit(t, Auditor{}, c.partition())
	require.Empty(t, summary(r))
	require.Empty(t, r.Unread)
	require.Positive(t, r.Records)
}

// A replica that lags is waited for.
func TestReplicaThatLags(t *testing.T) {
	c := newFakeCluster(t, "0 k=1 \n 1 x=1", "0 k=1 \n 1 x=1 \n 2 k=2 \n 3 k")
	c.before = func(int32, int64) {
		if c.asked > 10 {
			c.logs[0] = c.logs[1]
		}
	}
	r := c.audit(t, Auditor{}, c.partition())
	require.Empty(t, summary(r))
	require.Empty(t, r.Unread)
}

// Retention may remove records before the audit reads them. The audit compares the rest.
func TestRetentionOvertakesTheReader(t *testing.T) {
	log := "0 a=1 \n 1 b=1 \n 2 c=1 \n 3 d=1 \n 4 e=1 \n 5 f=1"
	c := newFakeCluster(t, log, log+"\n 6 k=2")
	c.before = func(_ int32, from int64) {
		if from == 2 {
			c.logs[0], c.logs[1] = parseLog(t, "4 start \n 4 e=1 \n 5 f=1 \n 6 k=1"), parseLog(t, "4 start \n 4 e=1 \n 5 f=1 \n 6 k=2")
		}
	}
	r := c.audit(t, Auditor{}, c.partition())
	require.Equal(t, "different records at one offset k | value 6 | value 6", summary(r))
	require.Empty(t, r.Unread)
}

func TestPlainTopic(t *testing.T) {
	c := newFakeCluster(t, "0 a=1 \n 1 a=1 \n 2 a=2 \n 4 b=1", "0 a=1 \n 1 a=1 \n 2 a=2 \n 3 a=3 \n 4 b=1")
	p := c.partition()
	require.Equal(t, "newest value is missing a | value 2 | value 3", summary(c.audit(t, Auditor{}, p)))
	p.Compacted = false
	require.Equal(t, "different records at one offset | nothing | value 3", summary(c.audit(t, Auditor{}, p)))
}

// Keys that memory does not hold take a detour through a file, and nothing changes.
func TestManyKeys(t *testing.T) {
	long.Search(t)
	var a, b strings.Builder
	for i := range 2500 {
		fmt.Fprintf(&a, "%d k%d=%d\n", i, i%1500, i)
		if i >= 1000 && i != 2222 {
			fmt.Fprintf(&b, "%d k%d=%d\n", i, i%1500, i)
		}
	}
	c := newFakeCluster(t, a.String(), b.String())
	r := c.audit(t, Auditor{tableLimit: firstSlots}, c.partition())
	require.Equal(t, "deleted key is alive k722 | value 2222 | nothing", summary(r))
	require.Equal(t, int64(2500+1499), r.Records)
}

// Replicas that were copied after the cleaner had removed the first aborted batch begin that transaction later.
func TestLateCopiesOfAnAbortedTransactionAreNoFinding(t *testing.T) {
	c := newFakeCluster(t, "2 abort p5 from 0 \n 3 x=1", "2 abort p5 from 1 \n 3 x=1", "2 abort p5 from 1 \n 3 x=1")
	r := c.audit(t, Auditor{}, c.partition())
	require.Empty(t, r.Findings)
	require.Len(t, r.Notes, 1)
}

// Tiered storage answers without records until it has fetched them.
func TestEmptyAnswerIsNotTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs := []*fakeLog{parseLog(t, "0 a=1 \n 1 b=1"), parseLog(t, "0 a=1 \n 1 b=1")}
		a := Auditor{connect: func(id int32) connection { return modelBroker{log: logs[id]} }}
		p := Partition{Replicas: []int32{0, 1}, Compacted: true}
		logs[0].notYet = 5
		r, err := a.Audit(t.Context(), p)
		require.NoError(t, err)
		require.Equal(t, &Report{Records: 4, Unread: map[int32]error{}}, r)

		logs[0].notYet, logs[1].notYet = math.MaxInt, math.MaxInt
		r, err = a.Audit(t.Context(), p)
		require.NoError(t, err)
		require.Empty(t, r.Findings)
		require.ErrorIs(t, r.Unread[0], errNotYet)
		require.ErrorIs(t, r.Unread[1], errNotYet)
	})
}

func TestThrottleCoversAllReplicasTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text strings.Builder
		for i := range 100 {
			fmt.Fprintf(&text, "%d k%d=%01500d\n", i, i, 0)
		}
		log := parseLog(t, text.String())
		a := Auditor{Throttle: NewThrottle(1000), connect: func(int32) connection { return modelBroker{log: log} }}
		begin := time.Now()
		r, err := a.Audit(t.Context(), Partition{Replicas: []int32{0, 1, 2}, Compacted: true})
		require.NoError(t, err)
		require.Equal(t, int64(300), r.Records)
		require.InDelta(t, 300*len(log.batches[50])/1000, time.Since(begin).Seconds(), 5)
	})
}
