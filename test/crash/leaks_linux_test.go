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
	"slices"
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
	"github.com/kbroker/kbroker/test/compat/kafka"
	"github.com/kbroker/kbroker/test/internal/kit"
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
// restart, and the applications that were running go on. So do three brokers in a rolling restart, although each then holds state for
// another. The test needs the permission to create a cgroup.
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
		for name, steps := range map[string][][]leak{
			"groups first":      {{leakGroups}, {leakLongIDs}, {leakProducers(6)}, {leakFetchSessions}},
			"producers first":   {{leakProducers(6)}, {leakGroups}, {leakLongIDs}, {leakFetchSessions}},
			"ids first":         {{leakLongIDs}, {leakGroups}, {leakProducers(6)}, {leakFetchSessions}},
			"ids and producers": {{leakLongIDs}, {leakProducers(6)}, {leakGroups}, {leakFetchSessions}},
		} {
			t.Run(fmt.Sprint(mib, " MiB/rolling restart, ", name), func(t *testing.T) { surviveRollingRestart(t, mib, steps) })
		}
	}
}

func surviveLeaks(t *testing.T, mib int, steps [][]leak) {
	p := newProcess(t, fmt.Sprint("log.flush.offset.checkpoint.interval.ms=", pointInterval.Milliseconds()))
	p.startInCgroup(mib << 20)
	apps := newApplications(p)
	var next atomic.Int64
	fill := func() { leakUntilRefused(t, steps, &next, p.addr) }
	first := apps.runDuring(t, fill, p.cmd.Process.Pid)
	leaked := next.Load()
	p.kill()
	p.start()
	afterCrash := apps.runDuring(t, fill, p.cmd.Process.Pid)
	require.Zero(t, p.terminate())
	p.start()
	afterStop := apps.runDuring(t, fill, p.cmd.Process.Pid)
	t.Logf("refused after %d, and %d with the restarts; anonymous memory peaked at %d, %d and %d MiB",
		leaked, next.Load(), first, afterCrash, afterStop)
}

func surviveRollingRestart(t *testing.T, mib int, steps [][]leak) {
	cgroups := []string{limitedCgroup(t, mib<<20), limitedCgroup(t, mib<<20), limitedCgroup(t, mib<<20)} // They outlive the nodes.
	c := kit.Prepare(t, kit.Workspace(t), kafka.Options{Nodes: len(cgroups), Binary: kbroker(t)},
		"default.replication.factor=3", "offsets.topic.num.partitions=50", "transaction.state.log.num.partitions=50")
	for i, n := range c.Nodes() {
		n.Wrapper = inCgroup(cgroups[i])
	}
	require.NoError(t, c.StartAll(t.Context()))
	apps := newApplications(&process{T: t, addr: c.Node(1).Addr})
	var next atomic.Int64
	fill := func(nodes []*kafka.Node) (peak int) {
		var addresses []string
		var pids []int
		for _, n := range nodes {
			addresses, pids = append(addresses, n.Addr), append(pids, n.PID())
		}
		return apps.runDuring(t, func() { leakUntilRefused(t, steps, &next, addresses...) }, pids...)
	}
	peaks := []int{fill(c.Nodes())}
	for i, n := range c.Nodes() {
		c.StopNodes(n)
		peaks = append(peaks, fill(slices.Delete(c.Nodes(), i, i+1)))
		c.StartNodes(n)
		_, err := c.Admin().ElectLeaders(t.Context(), kadm.ElectPreferredReplica, c.AwaitInSync().TopicsSet())
		require.NoError(t, err)
	}
	peaks = append(peaks, fill(c.Nodes()))
	require.NoError(t, kit.UnexpectedExit(c.Nodes()...))
	t.Logf("anonymous memory peaked at %v MiB before, during and after the three stops", peaks)
}

// leakUntilRefused runs each step until all brokers have refused its leaks.
func leakUntilRefused(t *testing.T, steps [][]leak, next *atomic.Int64, addresses ...string) {
	for _, step := range steps {
		var leaking sync.WaitGroup
		for _, l := range step {
			for _, address := range slices.Repeat(addresses, 8) {
				leaking.Go(func() { assert.ErrorIs(t, l.untilError(address, next), errRefused) })
			}
		}
		leaking.Wait()
	}
	time.Sleep(2 * pointInterval)
}

// applications are those that ran before the leak: a producer, a consumer with its group, and a transactional producer.
type applications struct {
	bystander
	transactional *kgo.Client
}

func newApplications(p *process) applications {
	other, _ := newBystander(p)
	_, err := kadm.NewClient(other.Client).CreateTopic(p.Context(), leakPartitions, -1, nil, leakTopic)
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

// runDuring lets the applications work until f has returned. It returns the most anonymous memory that it has seen in a broker, in MiB.
func (a applications) runDuring(t *testing.T, f func(), brokerPIDs ...int) (peak int) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	defer func() { <-done }()
	for {
		for _, pid := range brokerPIDs {
			status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
			anonymous := regexp.MustCompile(`RssAnon:\s*(\d+) kB`).FindSubmatch(status)
			require.NotNil(t, anonymous, "the broker was killed: %v", err)
			kiB, _ := strconv.Atoi(string(anonymous[1]))
			peak = max(peak, kiB>>10)
		}
		require.NoError(t, a.work(t.Context()))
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
		switch err := l(&rawConn{conn}, next.Add(1)); {
		case err == nil, errors.Is(err, kerr.NotCoordinator): // That name belongs to another broker.
		case kerr.IsRetriable(err):
			time.Sleep(100 * time.Millisecond)
		default:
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

// produce writes one batch to each of the first partitions that the broker leads. It returns the result of the first.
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
	for _, p := range resp.Topics[0].Partitions {
		if p.ErrorCode != kerr.NotLeaderForPartition.Code {
			return refusedIf(p.ErrorCode, kerr.PolicyViolation)
		}
	}
	return kerr.NotLeaderForPartition
}

func leakProducers(partitions int32) leak {
	const unusedIDs = 1 << 40
	return func(c *rawConn, n int64) error { return c.produce(nil, unusedIDs+n, partitions) }
}

func (c *rawConn) initProducer(transactionalID string) (producerID int64, err error) {
	var resp kmsg.InitProducerIDResponse
	req := &kmsg.InitProducerIDRequest{Version: 4, TransactionalID: &transactionalID, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1}
	if err := c.ask(req, &resp); err != nil {
		return 0, err
	}
	return resp.ProducerID, refusedIf(resp.ErrorCode, kerr.PolicyViolation)
}

// leakLongIDs writes no records, so it is the memory of the coordinators that runs out.
func leakLongIDs(c *rawConn, n int64) error {
	_, err := c.initProducer(fmt.Sprintf("%01000d", n))
	return err
}

func leakTransactionalIDs(partitions int32) leak {
	return func(c *rawConn, n int64) error {
		id := fmt.Sprint("leaked-transactional-id-", n)
		producerID, err := c.initProducer(id)
		if err != nil {
			return err
		}
		if err := c.produce(&id, producerID, partitions); err != nil {
			return err
		}
		var ended kmsg.EndTxnResponse
		err = c.ask(&kmsg.EndTxnRequest{Version: 5, TransactionalID: id, ProducerID: producerID, Commit: true}, &ended)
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
