package broker

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/dataloss"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/registration"
	"github.com/kbroker/kbroker/internal/controller"
	"github.com/kbroker/kbroker/internal/controller/quorum"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol"
	"github.com/kbroker/kbroker/protocol/private"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/replication"
)

const testCluster = "5L6g3nShT-eMCtK--X86sw"

// cluster is several brokers in one process, with a real controller on a quorum of one that never fails. The brokers
// reach each other by function calls that can be cut. It runs in a synctest bubble.
type cluster struct {
	t       testing.TB
	log     *zap.Logger
	quorum  *quorum.Quorum
	control *controller.Controller
	stop    context.CancelFunc
	loops   sync.WaitGroup
	nodes   map[int32]*clusterNode
	config  []string

	// unanswered, if set, sees every request to the controller and selects those that hang as on a dead connection.
	unanswered atomic.Pointer[func(from int32, req kmsg.Request) bool]
	// refused, if set, selects the requests between brokers that fail.
	refused atomic.Pointer[func(req kmsg.Request) bool]
	// view, if set, turns each image into the one that the brokers get.
	view func(*metadata.Image) *metadata.Image
	// bucket is nil unless the brokers have tiered storage.
	bucket *memstore.Store
	// exchanges counts the requests about compaction offsets.
	exchanges atomic.Int64
	// losses holds what the controller and the brokers have reported, under mu.
	losses []dataloss.Event

	mu  sync.Mutex
	cut map[[2]int32]bool // from, to; controllerID is the controller
}

const controllerID = 100

// clusterNode is a broker over all its lives.
type clusterNode struct {
	c    *cluster
	id   int32
	fs   *memfs.FS
	dirs []string
	rack string
	// faults, when set, is between the broker and its disk.
	faults     *faultfs.FS
	wrongClock atomic.Bool
	// b is nil while the broker is down.
	b     *Broker
	alive *life
	up    atomic.Pointer[Broker]
}

// running returns the broker, nil while it is down; for others than the test's own goroutine.
func (n *clusterNode) running() *Broker { return n.up.Load() }

// life is one run of a broker.
type life struct {
	stop  context.CancelFunc
	loops sync.WaitGroup
	mu    sync.Mutex
	over  bool
	// behind keeps images back, which are merged.
	behind atomic.Bool
	kept   *metadata.Delta
	// failed is set when the broker has reported a fatal failure.
	failed atomic.Bool
}

func newCluster(t testing.TB, brokers int, config ...string) *cluster {
	return newClusterAt(t, metadata.LatestLevel, brokers, config...)
}

func newClusterAt(t testing.TB, level int16, brokers int, config ...string) *cluster {
	c := &cluster{t: t, log: zap.NewNop(), nodes: map[int32]*clusterNode{}, cut: map[[2]int32]bool{}, config: config}
	if slices.Contains(config, withTier) {
		c.bucket = memstore.New()
	}
	if testing.Verbose() {
		c.log = zaptest.NewLogger(t)
	}
	var ctx context.Context
	ctx, c.stop = context.WithCancel(context.Background())
	var err error
	c.quorum, err = quorum.Open(quorum.Options{FS: memfs.New(), Dir: "meta", NodeID: controllerID, Voters: []int32{controllerID}, Logger: zap.NewNop()})
	require.NoError(t, err)
	c.control, err = controller.New(controller.Options{Quorum: c.quorum, Config: c.load(controllerID), NodeID: controllerID, ClusterID: testCluster,
		Rand: rand.New(rand.NewPCG(1, 2)), Logger: c.log.Named("controller"), DataLost: c.noteLoss,
		Bootstrap: []metadata.Record{&metadata.FeatureRecord{Name: metadata.FeatureKbrokerVersion, Level: level}}})
	require.NoError(t, err)
	c.spawn(func() { require.NoError(t, c.quorum.Run(ctx)) })
	c.spawn(func() { require.NoError(t, c.control.Run(ctx)) })
	for id := int32(1); id <= int32(brokers); id++ {
		c.nodes[id] = &clusterNode{c: c, id: id, fs: memfs.New(), dirs: []string{"data"}}
	}
	for id := int32(1); id <= int32(brokers); id++ {
		c.nodes[id].start()
	}
	t.Cleanup(c.close)
	return c
}

func (c *cluster) spawn(fn func()) { c.loops.Go(fn) }

func (c *cluster) noteLoss(e dataloss.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.losses = append(c.losses, e)
}

func (c *cluster) lossKinds() (kinds []dataloss.Kind) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.losses {
		kinds = append(kinds, e.Kind)
	}
	return kinds
}

func (c *cluster) close() {
	for _, n := range c.nodes {
		if n.b != nil {
			n.shutDown(false)
		}
	}
	c.stop()
	c.loops.Wait()
}

func (c *cluster) load(id int32) *config.Config {
	// The stories let a leader go on alone, unless they set another minimum.
	cfg, _, err := config.Load(config.Options{Overrides: append([]string{fmt.Sprintf("node.id=%d", id), "min.insync.replicas=1"}, c.config...)})
	require.NoError(c.t, err)
	return cfg
}

// start brings a broker up on what its disk holds.
func (n *clusterNode) start() {
	t := n.c.t
	t.Helper()
	var dirs []*logdir.Dir
	for _, path := range n.dirs {
		d, err := logdir.Open(n.disk(), path)
		if err != nil {
			d = logdir.Unavailable(n.disk(), path, err)
		} else {
			require.NoError(t, d.Claim(testCluster, n.id))
		}
		dirs = append(dirs, d)
	}
	store, runStore := n.openStore()
	b, err := New(Options{NodeID: n.id, TierStore: store, ProposeRecord: n.proposeRecord, Config: n.c.load(n.id), Logger: n.c.log.Named(fmt.Sprint("b", n.id)), Dirs: dirs,
		ClockTrusted: func(time.Time) bool { return !n.wrongClock.Load() },
		RetentionTime: func() time.Time {
			if n.wrongClock.Load() {
				return time.Time{}
			}
			return time.Now()
		},
		Files: segment.NewCache(100), Controller: controllerFrom{n.c, n.id}, Peers: peersFrom{n.c, n.id}, DataLost: n.c.noteLoss})
	require.NoError(t, err)
	l := &life{}
	var ctx context.Context
	ctx, l.stop = context.WithCancel(context.Background())
	n.b, n.alive = b, l
	n.up.Store(b)
	b.Start(nil)
	runStore(ctx, b, l)
	seen := metadata.Empty()
	n.c.quorum.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.kept != nil {
			d = l.kept.Merge(d)
		}
		if l.kept = d; !l.over && !l.behind.Load() {
			if l.kept = nil; n.c.view != nil {
				d = metadata.Diff(seen, n.c.view(d.New))
				seen = d.New
			}
			b.Apply(d)
		}
	})
	reg := registration.Info{ClusterID: testCluster, Process: model.NewUUID(), Features: features(), Rack: n.rack,
		Listeners: []config.Listener{{Name: "PLAINTEXT", Host: fmt.Sprint("b", n.id), Port: 9092, SecurityProtocol: config.Plaintext}}}
	registered, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	require.NoError(t, b.Registration().RegisterAndUnfence(registered, reg))
	l.loops.Go(func() { l.failed.Store(b.Registration().HeartbeatLoop(ctx) != nil) })
}

func (n *clusterNode) disk() vfs.FS {
	if n.faults != nil {
		return n.faults
	}
	return n.fs
}

func features() (out []metadata.FeatureRange) {
	for _, f := range metadata.SupportedFeatures() {
		out = append(out, metadata.FeatureRange{Name: f.Name, Min: f.Min, Max: f.Max})
	}
	return out
}

// shutDown stops a broker cleanly; with handOver it leaves its leaderships to others first.
func (n *clusterNode) shutDown(handOver bool) {
	t := n.c.t
	if handOver {
		require.NoError(t, n.b.Registration().ControlledShutdown(context.Background(), nil))
	}
	n.end()
	clean, err := n.b.Close()
	require.NoError(t, err)
	for _, d := range n.b.o.Dirs {
		require.NoError(t, d.Close(clean[d], n.b.Epoch()))
	}
	n.b = nil
}

// end stops everything that acts for the broker from outside.
func (n *clusterNode) end() {
	n.up.Store(nil)
	n.alive.stop()
	n.alive.mu.Lock()
	n.alive.over = true
	n.alive.mu.Unlock()
	n.alive.loops.Wait()
}

// losesPower runs do and counts its file operations. The power fails before the operation with the given number; -1 means never.
func (n *clusterNode) losesPower(at int, do func()) (operations int) {
	var left *memfs.FS
	disk := n.fs
	n.faults.SetSerialHook(func(faultfs.Call) error {
		if operations == at {
			left = disk.CrashClone(uint64(at), 50)
		}
		operations++
		return nil
	})
	do()
	synctest.Wait()
	n.faults.SetHook(nil)
	if at >= 0 {
		if left == nil { // Background work varies, so this run had fewer operations than the counted one.
			left = disk.CrashClone(uint64(at), 50)
		}
		n.crash(1, 0)
		n.fs = left
	}
	return operations
}

// crash kills the broker: percent of what it had not synced survives.
func (n *clusterNode) crash(seed uint64, percent int) {
	disk := n.fs.CrashClone(seed, percent)
	n.end()
	n.b.stop()
	n.fs, n.b, n.faults = disk, nil, nil
}

// link is whether from can reach to.
func (c *cluster) link(from, to int32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.cut[[2]int32{from, to}] && !c.cut[[2]int32{to, from}]
}

func (c *cluster) setCut(from, to int32, cut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut[[2]int32{from, to}] = cut
}

var errCut = errors.New("the link is cut")

type controllerFrom struct {
	c  *cluster
	id int32
}

func (f controllerFrom) Forward(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if !f.c.link(f.id, controllerID) {
		return nil, errCut
	}
	if lost := f.c.unanswered.Load(); lost != nil && (*lost)(f.id, req) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	resp, err := f.c.control.Handle(ctx, controller.Caller{Principal: identity.Anonymous(), Listener: "PLAINTEXT", Broker: f.id}, req)
	if !f.c.link(f.id, controllerID) {
		return nil, errCut
	}
	return resp, err
}

type peersFrom struct {
	c  *cluster
	id int32
}

func (f peersFrom) Peer(broker int32) replication.Peer { return f.Link(broker) }
func (f peersFrom) Link(broker int32) replication.Link { return peerFrom{f, broker} }

type peerFrom struct {
	peersFrom
	broker int32
}

func (peerFrom) Close()         {}
func (peerFrom) ReleaseAnswer() {}

func (f peerFrom) Do(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	n := f.c.nodes[f.broker]
	b := n.running()
	if _, ok := req.(*private.OffsetExchangeRequest); ok {
		f.c.exchanges.Add(1)
	}
	if refused := f.c.refused.Load(); !f.c.link(f.id, f.broker) || b == nil || refused != nil && (*refused)(req) {
		return nil, errCut
	}
	resp, err := serve(ctx, b, overTheWire(f.c.t, req))
	if !f.c.link(f.id, f.broker) || n.running() != b || ctx.Err() != nil {
		return nil, errCut
	}
	return resp, err
}

// overTheWire is what the other side decodes.
func overTheWire(t testing.TB, req kmsg.Request) kmsg.Request {
	out := kmsg.RequestForKey(req.Key())
	if out == nil {
		out = private.New(req.Key())
	}
	out.SetVersion(req.GetVersion())
	require.NoError(t, out.ReadFrom(req.AppendTo(nil)))
	return out
}

// serve answers as the API does, without fetch sessions.
func serve(ctx context.Context, b *Broker, req kmsg.Request) (kmsg.Response, error) {
	switch q := req.(type) {
	case *kmsg.FetchRequest:
		if private.IsRepair(q) {
			return b.ServeRepair(q), nil
		}
		return serveFetch(ctx, b, q), nil
	case *kmsg.ListOffsetsRequest:
		return serveListOffsets(ctx, b, q), nil
	case *kmsg.OffsetForLeaderEpochRequest:
		t, p := q.Topics[0].Topic, q.Topics[0].Partitions[0]
		e := b.EpochEnds(ctx, []EpochEndPartition{{Topic: t, Partition: p.Partition, CurrentLeaderEpoch: p.CurrentLeaderEpoch, LeaderEpoch: p.LeaderEpoch}})[0]
		return &kmsg.OffsetForLeaderEpochResponse{Topics: []kmsg.OffsetForLeaderEpochResponseTopic{{
			Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{{ErrorCode: protocol.CodeOf(e.Err), LeaderEpoch: e.LeaderEpoch, EndOffset: e.EndOffset}},
		}}}, nil
	case *private.OffsetExchangeRequest:
		return b.ExchangeOffsets(q), nil
	}
	return nil, fmt.Errorf("no answer to %T", req)
}

func serveFetch(ctx context.Context, b *Broker, q *kmsg.FetchRequest) *kmsg.FetchResponse {
	r := FetchRequest{ReplicaID: q.ReplicaState.ID, ReplicaEpoch: q.ReplicaState.Epoch, MaxWait: time.Duration(q.MaxWaitMillis) * time.Millisecond,
		MinBytes: q.MinBytes, MaxBytes: q.MaxBytes}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			r.Partitions = append(r.Partitions, FetchPartition{Topic: TopicRef{ID: t.TopicID}, Partition: p.Partition, Offset: p.FetchOffset,
				MaxBytes: p.PartitionMaxBytes, CurrentLeaderEpoch: p.CurrentLeaderEpoch, LastFetchedEpoch: p.LastFetchedEpoch,
				FollowerLogStartOffset: p.LogStartOffset, FollowerIncarnation: protocol.Incarnation(&p.UnknownTags),
				FollowerHighWatermark: p.HighWatermark, AwaitsHighWatermark: q.Version >= 18})
		}
	}
	done := make(chan []FetchedPartition, 1)
	b.Fetch(ctx, r, func(out []FetchedPartition) { done <- out })
	resp := q.ResponseKind().(*kmsg.FetchResponse)
	for i, a := range <-done {
		p := kmsg.NewFetchResponseTopicPartition()
		p.Partition, p.ErrorCode = r.Partitions[i].Partition, protocol.CodeOf(a.Err)
		p.HighWatermark, p.LastStableOffset, p.LogStartOffset = a.Read.HighWatermark, a.Read.LastStableOffset, a.Read.LogStartOffset
		p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset = a.DivergingEpoch, a.DivergingEndOffset
		if a.Read.Records != nil {
			p.RecordBatches, _ = a.Read.Records.ReadAll()
		}
		a.Read.Release()
		t := kmsg.NewFetchResponseTopic()
		t.TopicID, t.Partitions = r.Partitions[i].Topic.ID, append(t.Partitions, p)
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

func serveListOffsets(ctx context.Context, b *Broker, q *kmsg.ListOffsetsRequest) *kmsg.ListOffsetsResponse {
	resp := q.ResponseKind().(*kmsg.ListOffsetsResponse)
	for _, t := range q.Topics {
		rt := kmsg.NewListOffsetsResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			out := b.ListOffsets(ctx, ListOffsetsRequest{ReplicaID: q.ReplicaID, Partitions: []ListOffsetsPartition{
				{Topic: t.Topic, Partition: p.Partition, Timestamp: p.Timestamp, CurrentLeaderEpoch: p.CurrentLeaderEpoch}}})[0]
			rp := kmsg.NewListOffsetsResponseTopicPartition()
			rp.Partition, rp.ErrorCode, rp.Offset, rp.LeaderEpoch = p.Partition, protocol.CodeOf(out.Err), out.Offset, out.LeaderEpoch
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

// admin sends a request of a client to the controller.
func (c *cluster) admin(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	resp, err := c.control.Handle(context.Background(), controller.Caller{Principal: identity.Anonymous(), Listener: "PLAINTEXT", Broker: -1}, req)
	require.NoError(c.t, err)
	return resp
}

// createTopic makes a topic of one partition with its replicas in the given order.
func (c *cluster) createTopic(name string, replicas []int32, configs ...string) {
	c.t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis = 7, 10_000
	rt := kmsg.NewCreateTopicsRequestTopic()
	rt.Topic, rt.NumPartitions, rt.ReplicationFactor = name, -1, -1
	rt.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	for i := 0; i+1 < len(configs); i += 2 {
		rc := kmsg.NewCreateTopicsRequestTopicConfig()
		rc.Name, rc.Value = configs[i], &configs[i+1]
		rt.Configs = append(rt.Configs, rc)
	}
	req.Topics = append(req.Topics, rt)
	resp := c.admin(req).(*kmsg.CreateTopicsResponse)
	require.NoError(c.t, kerr.ErrorForCode(resp.Topics[0].ErrorCode), resp.Topics[0].ErrorMessage)
}

func (c *cluster) partition(topic string) *metadata.Partition {
	return c.quorum.Image().Topic(topic).Partition(0)
}

// produced is the outcome of an append.
type produced struct {
	offset int64
	err    error
}

// produce appends one record at a broker and returns where the outcome will be.
func (n *clusterNode) produce(topic, value string, acks int16, timeout time.Duration) <-chan produced {
	out := make(chan produced, 1)
	n.b.Produce(context.Background(), ProduceRequest{Acks: acks, Timeout: timeout, Version: 9, Partitions: []ProducePartition{
		{Topic: TopicRef{Name: topic}, Records: batchOf(n.c.t, value)}}},
		func(r []ProduceResult) { out <- produced{r[0].BaseOffset, r[0].Err} })
	return out
}

func batchOf(t testing.TB, values ...string) []byte {
	b := record.NewBuilder(record.Options{})
	for _, v := range values {
		b.Add(time.Now().UnixMilli(), nil, []byte(v))
	}
	batch, err := b.Finish()
	require.NoError(t, err)
	return batch
}

// replica returns the broker's replica of a topic's only partition.
func (n *clusterNode) replica(topic string) *hosted {
	n.c.t.Helper()
	r, err := n.b.lookup(TopicRef{Name: topic}, 0)
	require.NoError(n.c.t, err)
	return r
}

// run runs a test in virtual time.
func run(t *testing.T, fn func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, fn)
}

// metric returns the sum of the series of a metric that have the given label values, in the order of the label names.
func (n *clusterNode) metric(name string, labels ...string) (sum float64) {
	n.c.t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(n.b)
	families, err := registry.Gather()
	require.NoError(n.c.t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			matches := f.GetName() == name
			for i, want := range labels {
				matches = matches && m.GetLabel()[i].GetValue() == want
			}
			if matches {
				sum += m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	return sum
}
