package crash

import (
	"context"
	endian "encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/requestgen"
)

var runLeaks = flag.Bool("leaks", false, "run TestLeaksEndInARefusal")

// A leak creates its n-th piece of state. It returns errRefused if the broker has no room for that.
type leak func(c *rawConn, n int64) error

var errRefused = errors.New("refused")

const (
	leakTopic      = "leaky"
	leakPartitions = 400
	// pointInterval is short, so that the broker saves durable points while it is full.
	pointInterval = 2 * time.Second
)

// Applications leak state until the broker refuses it. In containers of several sizes the broker survives that, a crash and a clean
// restart, and the applications that were running go on. The test needs the permission to create a cgroup.
func TestLeaksEndInARefusal(t *testing.T) {
	if !*runLeaks {
		t.Skip("make leaks runs it")
	}
	all := []leak{leakProducers(6), leakGroups, leakTransactionalIDs(2), leakFetchSessions}
	for _, mib := range []int{128, 256, 512} {
		for _, story := range []struct {
			name string
			// The leaks of one step run at the same time.
			steps [][]leak
		}{
			{"producers", [][]leak{{leakProducers(6)}}},
			{"producers in all partitions", [][]leak{{leakProducers(leakPartitions)}}},
			{"transactional ids for 2 partitions", [][]leak{{leakTransactionalIDs(2)}}},
			{"transactional ids for 6 partitions", [][]leak{{leakTransactionalIDs(6)}}},
			{"groups", [][]leak{{leakGroups}}},
			{"fetch sessions", [][]leak{{leakFetchSessions}}},
			{"all at once", [][]leak{all}},
			{"all in turn", [][]leak{all[:1], all[1:2], all[2:3], all[3:]}},
		} {
			t.Run(fmt.Sprint(mib, " MiB/", story.name), func(t *testing.T) { surviveLeaks(t, mib, story.steps) })
		}
	}
}

func surviveLeaks(t *testing.T, mib int, steps [][]leak) {
	p := newProcess(t, fmt.Sprint("log.flush.offset.checkpoint.interval.ms=", pointInterval.Milliseconds()))
	p.startInCgroup(mib << 20)
	apps := newApplications(p)
	var next atomic.Int64
	fill := func() {
		for _, step := range steps {
			var leaking sync.WaitGroup
			for _, l := range step {
				for range 8 {
					leaking.Go(func() { assert.ErrorIs(t, l.untilError(p.addr, &next), errRefused) })
				}
			}
			leaking.Wait()
		}
		time.Sleep(2 * pointInterval)
	}
	first := apps.runDuring(p, fill)
	leaked := next.Load()
	p.kill()
	p.start()
	afterCrash := apps.runDuring(p, fill)
	require.Zero(t, p.terminate())
	p.start()
	afterStop := apps.runDuring(p, fill)
	t.Logf("refused after %d, and %d with the restarts; anonymous memory peaked at %d, %d and %d MiB",
		leaked, next.Load(), first, afterCrash, afterStop)
}

// applications are those that ran before the leak: a producer, a consumer with its group, and a transactional producer.
type applications struct {
	bystander
	transactional *kgo.Client
}

func newApplications(p *process) applications {
	other, _ := newBystander(p)
	_, err := kadm.NewClient(other.Client).CreateTopic(p.Context(), leakPartitions, 1, nil, leakTopic)
	require.NoError(p, err)
	transactional, err := kgo.NewClient(kgo.SeedBrokers(p.addr), kgo.DefaultProduceTopic(leakTopic), kgo.TransactionalID("running"))
	require.NoError(p, err)
	p.Cleanup(transactional.Close)
	a := applications{other, transactional}
	require.NoError(p, a.work(p.Context()))
	return a
}

func (a applications) work(ctx context.Context) error {
	if _, err := a.round(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	if err := a.transactional.BeginTransaction(); err != nil {
		return err
	}
	if err := a.transactional.ProduceSync(ctx, kgo.SliceRecord(make([]byte, 100_000))).FirstErr(); err != nil {
		return err
	}
	return a.transactional.EndTransaction(ctx, kgo.TryCommit)
}

// runDuring lets the applications work until f has returned. It returns the most anonymous memory that it has seen, in MiB.
func (a applications) runDuring(p *process, f func()) (peak int) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	defer func() { <-done }()
	for {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
		require.NoError(p, err)
		anonymous := regexp.MustCompile(`RssAnon:\s*(\d+) kB`).FindSubmatch(status)
		require.NotNil(p, anonymous, "the broker was killed")
		kiB, _ := strconv.Atoi(string(anonymous[1]))
		peak = max(peak, kiB>>10)
		require.NoError(p, a.work(p.Context()))
		select {
		case <-done:
			return peak
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// untilError leaks on one connection. It skips the attempts that a client would retry, as while a coordinator loads.
func (l leak) untilError(address string, next *atomic.Int64) error {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	for {
		conn.SetDeadline(time.Now().Add(waitTimeout))
		if err := l(&rawConn{conn}, next.Add(1)); kerr.IsRetriable(err) {
			time.Sleep(100 * time.Millisecond)
		} else if err != nil {
			return err
		}
	}
}

// rawConn sends requests of flexible versions. A whole client for each leaked producer would be too slow.
type rawConn struct{ net.Conn }

func (c *rawConn) ask(req kmsg.Request, resp kmsg.Response) error {
	var size [4]byte
	if _, err := c.Write(requestgen.Frame(req)); err != nil {
		return err
	}
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return err
	}
	frame := make([]byte, endian.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(c, frame); err != nil {
		return err
	}
	const headerBytes = 5
	resp.SetVersion(req.GetVersion())
	return resp.ReadFrom(frame[headerBytes:])
}

func refusedIf(code int16, refusal *kerr.Error) error {
	if code == refusal.Code {
		return errRefused
	}
	return kerr.ErrorForCode(code)
}

// produce writes one batch to each of the first partitions.
func (c *rawConn) produce(transactionalID *string, producerID int64, partitions int32) error {
	b := record.NewBuilder(record.Options{Idempotent: true, ProducerID: producerID, Transactional: transactionalID != nil})
	b.Add(time.Now().UnixMilli(), nil, make([]byte, 200))
	batch, _ := b.Finish()
	topic := kmsg.ProduceRequestTopic{Topic: leakTopic}
	for i := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: i, Records: batch})
	}
	var resp kmsg.ProduceResponse
	req := &kmsg.ProduceRequest{Version: 12, TransactionID: transactionalID, Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{topic}}
	if err := c.ask(req, &resp); err != nil {
		return err
	}
	return refusedIf(resp.Topics[0].Partitions[0].ErrorCode, kerr.PolicyViolation)
}

func leakProducers(partitions int32) leak {
	const unusedIDs = 1 << 40
	return func(c *rawConn, n int64) error { return c.produce(nil, unusedIDs+n, partitions) }
}

func leakTransactionalIDs(partitions int32) leak {
	return func(c *rawConn, n int64) error {
		id := fmt.Sprint("leaked-transactional-id-", n)
		var producer kmsg.InitProducerIDResponse
		req := &kmsg.InitProducerIDRequest{Version: 4, TransactionalID: &id, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1}
		if err := errors.Join(c.ask(req, &producer), refusedIf(producer.ErrorCode, kerr.PolicyViolation)); err != nil {
			return err
		}
		if err := c.produce(&id, producer.ProducerID, partitions); err != nil {
			return err
		}
		var ended kmsg.EndTxnResponse
		err := c.ask(&kmsg.EndTxnRequest{Version: 5, TransactionalID: id, ProducerID: producer.ProducerID, Commit: true}, &ended)
		return errors.Join(err, kerr.ErrorForCode(ended.ErrorCode))
	}
}

func leakGroups(c *rawConn, n int64) error {
	topic := kmsg.OffsetCommitRequestTopic{Topic: leakTopic}
	for i := range int32(6) {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: i})
	}
	var resp kmsg.OffsetCommitResponse
	req := &kmsg.OffsetCommitRequest{Version: 8, Group: fmt.Sprint("leaked-group-", n), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
	if err := c.ask(req, &resp); err != nil {
		return err
	}
	return refusedIf(resp.Topics[0].Partitions[0].ErrorCode, kerr.InvalidCommitOffsetSize)
}

func leakFetchSessions(c *rawConn, _ int64) error {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.SessionEpoch, req.Topics = 12, 0, []kmsg.FetchRequestTopic{{Topic: "t"}}
	for i := range int32(20) {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition = i
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, partition)
	}
	var resp kmsg.FetchResponse
	if err := c.ask(req, &resp); err != nil || resp.SessionID != 0 {
		return err
	}
	return errRefused
}
