package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/test/bench/rawclient"
	"github.com/kbroker/kbroker/test/bench/yardsticks"
	"github.com/kbroker/kbroker/test/compat/kafka"
)

type env struct {
	// baseline is the path of another kbroker, if that is the yardstick.
	baseline    string
	ctx         context.Context
	dir, binary string
	rounds      int
	scale       float64  // share of the full size, for the cases that take long
	settings    []string // of the brokers, for all cases
	listeners   []string // of the brokers; nil is one plaintext listener
	// beside is the yardstick that kbroker is compared with. workspace prepares the brokers.
	beside    kind
	workspace *kafka.Workspace
	// standing holds the clusters that are reused across cases. It is nil when each load gets new ones.
	standing *standing
	cache    *yardsticks.WarmCache
	// profiles is the directory for profiles, or empty. name is the current case.
	profiles, name string
	n              int
	// writes estimates the bytes that the case writes on all nodes together.
	writes int64
	// nodes is the size of the clusters that pair starts, 1 when it is 0.
	nodes int
	// loopDevices is set if the synced case can give each node its own.
	loopDevices bool
	// metrics gives new nodes of kbroker an HTTP listener.
	metrics bool
	// roundTrip is the delay between the brokers of withSecuredClusters.
	roundTrip time.Duration
	// keyedRate, if set, replaces the records per second of the synced case after its warm-up.
	keyedRate int
	// prototypeFlags override the flags of each new process of the prototype.
	prototypeFlags []string
	// store puts rows on the page of all results. It is nil without -page, and with -summary.
	store func(rows) error
}

type benchCase struct {
	name string
	run  func(*env) (rows, error)
}

const (
	tablesCase = "T8 compaction of tables"
	startCase  = "T11-T12 start and memory"
)

// cases compare kbroker with this package's own yardsticks.
var cases = []benchCase{
	{"T1 produce 1 MB batches", produceLarge},
	{"T2 produce with kgo", produceKgo},
	{"T3 produce with three replicas", produceReplicated},
	{"T4 acknowledgement by three replicas", acknowledgeReplicated},
	{"T5 fetch", fetchLarge},
	{"T6 small requests", smallRequests},
	{"TLS produce and consume", encrypted},
	{"T7 synced produce", syncedProduce},
	compaction("plain", kgo.NoCompression()), compaction("zstd", kgo.ZstdCompression()),
	{tablesCase, compactionOfTables},
	{"T8 compaction of changes", compactionOfChanges},
	{"T8 compaction, memory", compactionMemory},
	{"T8 fixed costs of small logs", smallPasses},
	{"T8 fixed costs of a new replica", newReplicaOfHistory},
	{"sizes of tables", sizesOfTables},
	{"T9 recovery", recovery},
	{"T13 transactions", transactions},
	{startCase, startEmpty},
	{"T10-T11 many partitions", startFull},
	{"T11 many topics", manyTopics},
	{"T10 idle compacted partitions", idlePair},
	{"S1 a million partitions at the controllers", millionPartitions},
	{"S2 100,000 partitions on three nodes", densePartitions},
	{"S3 20,000 connections", manyConnections},
	{"T14 failover", failover},
	{"outages", outages},
	{"tails", tails},
	{"T15 consumer groups", consumerGroups},
	{"T15 death of a group member", memberDeath},
	{"T15 share group", shareGroup},
	{"tier counts", tierCounts},
	{"tier cold reads", coldInOrder},
	{"tier latency", coldLatency},
	{"tier beside a producer", produceBesideColdReaders},
	{"tier new replicas", newTieredReplicas},
	{planningID, planning},
}

// kafkaCases compare kbroker with Apache Kafka. They are grouped by cluster size, and cases that start their own brokers come
// last, so that both clusters stay up and warm as long as possible.
var kafkaCases = []benchCase{
	{"T3 produce with three replicas", produceReplicated},
	{"T4 acknowledgement by three replicas", acknowledgeReplicated},
	{"T13 transactions", transactions},
	{"T13 transactions of Java", transactionsOfJava},
	{"T1 produce 1 MB batches", produceLarge},
	{"T2 produce with clients", produceClients},
	produceSmall(clients[0]), produceSmall(clients[1]), produceSmall(clients[2]),
	{"T4 acknowledgement", acknowledge},
	{"T5 fetch", fetchLarge},
	{"T5 consume with clients", consumeClients},
	{"T15 share group", shareGroup},
	{"T6 small requests", smallRequests},
	{"TLS produce and consume", encrypted},
	{"T9 recovery", recoveryOfBoth},
	{"T14 failover", failover},
	{"outages", outages},
	{"tails", tails},
	{"T15 consumer groups", consumerGroups},
	{"T15 death of a group member", memberDeath},
	{startCase, startEmpty},
	compaction("plain", kgo.NoCompression()), compaction("zstd", kgo.ZstdCompression()),
	{tablesCase, compactionOfTables},
	{"T8 compaction of changes", compactionOfChanges},
	{"T8 compaction, memory", compactionMemory},
	{"T8 fixed costs of small logs", smallPasses},
	{"T8 fixed costs of a new replica", newReplicaOfHistory},
	{"T10-T11 many partitions", startFull},
	{"tier cold reads", coldInOrder},
}

// scaled returns the share of a full size that -scale asks for, at least 1.
func (e *env) scaled(full int) int { return max(1, int(float64(full)*e.scale+0.5)) }

// fresh returns a new empty directory.
func (e *env) fresh() (string, error) {
	e.n++
	d := filepath.Join(e.dir, fmt.Sprint(e.n))
	return d, os.Mkdir(d, 0o755)
}

// sample is what one load on one broker cost.
type sample struct {
	bytes          int64
	wall, cpu      time.Duration
	rss, anonymous int64
	// clientCPU is the processor time of this process.
	clientCPU time.Duration
}

func (s sample) mbPerSecond() float64 { return float64(s.bytes) / 1e6 / s.wall.Seconds() }
func (s sample) cpuPerGB() float64    { return s.cpu.Seconds() / (float64(s.bytes) / 1e9) }

// megabytes is the resident memory.
func (s sample) megabytes() float64 { return float64(s.rss) / 1e6 }

// percent is the load in percent of a core.
func (s sample) percent() float64 { return 100 * s.cpu.Seconds() / s.wall.Seconds() }

// busyPercent is the share of all cores that the brokers and this process have used.
func (s sample) busyPercent() float64 {
	return 100 * (s.cpu + s.clientCPU).Seconds() / s.wall.Seconds() / float64(runtime.NumCPU())
}

func (s sample) anonymousMegabytes() float64 { return float64(s.anonymous) / 1e6 }

// measure runs load against a started cluster, and takes the profiles that -profiles asks for.
func (e *env) measure(c *cluster, load func() (int64, error)) (s sample, err error) {
	done := make(chan error, len(c.nodes))
	for _, b := range c.nodes {
		if !b.profiled {
			done <- nil
			continue
		}
		e.n++
		path := filepath.Join(e.profiles, fmt.Sprintf("%s-%d.pprof", strings.Fields(e.name)[0], e.n))
		go func() { done <- b.profile(e.ctx, path) }()
	}
	defer func() {
		for range c.nodes {
			err = errors.Join(err, <-done)
		}
	}()
	return c.measure(load)
}

// measure returns what a load has cost.
func (c *cluster) measure(load func() (int64, error)) (s sample, err error) {
	before, err := sum(c.nodes, (*broker).cpu)
	if err != nil {
		return s, err
	}
	begin, client := time.Now(), ownCPU()
	if s.bytes, err = load(); err != nil {
		return s, err
	}
	s.wall, s.clientCPU = time.Since(begin), ownCPU()-client
	after, err := sum(c.nodes, (*broker).cpu)
	if err != nil {
		return s, err
	}
	s.cpu = after - before
	if s.anonymous, err = sum(c.nodes, (*broker).anonymous); err != nil {
		return s, err
	}
	s.rss, err = sum(c.nodes, (*broker).rss)
	return s, err
}

// withCluster calls fn with a running cluster that has a new topic. Unless clusters are reused, it starts one in a fresh
// directory and stops it afterwards.
func (e *env) withCluster(k kind, topic map[string]*string, fn func(*cluster) error) error {
	if e.standing != nil {
		return e.standing.with(e, k, topic, fn)
	}
	return e.withNewCluster(k, func(c *cluster) error {
		if err := c.start(e.ctx); err != nil {
			return err
		}
		if k != prototypes {
			if err := c.createTopic(e.ctx, topic, 1); err != nil {
				return err
			}
		}
		return fn(c)
	})
}

// withNewCluster calls fn with a cluster that is prepared but not started, and stops it afterwards. No other cluster runs
// meanwhile.
func (e *env) withNewCluster(k kind, fn func(*cluster) error, settings ...string) error {
	if err := e.standing.stop(); err != nil {
		return err
	}
	dir, err := e.fresh()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c, err := e.newCluster(k, dir, settings...)
	if err != nil {
		return err
	}
	return errors.Join(fn(c), c.kill())
}

func createTopics(ctx context.Context, addr string, partitions int32, rf int16, configs map[string]*string, names ...string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		return err
	}
	defer c.Close()
	resp, err := kadm.NewClient(c).CreateTopics(ctx, partitions, rf, configs, names...)
	if err != nil {
		return err
	}
	return resp.Error()
}

// series holds one figure per round for kbroker and for its yardstick. Some cases have no yardstick.
type series struct{ ours, theirs []float64 }

func (s *series) add(k kind, v float64) {
	if k == kbrokers {
		s.ours = append(s.ours, v)
	} else {
		s.theirs = append(s.theirs, v)
	}
}

// in completes a row with the medians.
func (s *series) in(r row) row {
	r.kbroker, r.yardstick, r.rounds = median(s.ours), median(s.theirs), *s
	return r
}

// brokers lists the complete brokers under measurement, which excludes the prototype.
func (e *env) brokers() []kind {
	if e.beside == prototypes {
		return []kind{kbrokers}
	}
	return []kind{kbrokers, e.beside}
}

// once limits a case to one round, because it takes Apache Kafka minutes.
func (e *env) once() {
	if e.beside == apacheKafka {
		e.rounds = 1
	}
}

// inTurn runs fn once for each kind and round. The kinds alternate in going first, because the first run changes the state of
// the machine.
func (e *env) inTurn(kinds []kind, fn func(kind) error) error {
	for round := range e.rounds {
		for turn := range kinds {
			k := kinds[(round+turn)%len(kinds)]
			if err := fn(k); err != nil {
				return fmt.Errorf("%s: %w", k, err)
			}
		}
	}
	return nil
}

// warmMemory prepares memory, so that the next load does not pay for page faults in the host.
func (e *env) warmMemory() error {
	if e.cache.InMemory() {
		return yardsticks.TouchMemory(e.dir, e.writes)
	}
	return e.cache.Fill()
}

// pair runs a load alternately on kbroker and on the yardstick, each time on a new topic with one partition. prepare, if set,
// runs before each load. pair returns one series for each figure.
func (e *env) pair(load func(*cluster) (int64, error), prepare func(*cluster) error, figures ...func(sample) float64) ([]series, error) {
	all := make([]series, len(figures))
	err := e.inTurn([]kind{kbrokers, e.beside}, func(k kind) error {
		if err := e.warmMemory(); err != nil {
			return err
		}
		return e.withCluster(k, nil, func(c *cluster) error {
			if prepare != nil {
				if err := prepare(c); err != nil {
					return err
				}
			}
			s, err := e.measure(c, func() (int64, error) { return load(c) })
			if err != nil {
				return err
			}
			for i, f := range figures {
				all[i].add(k, f(s))
			}
			return nil
		})
	})
	return all, err
}

const (
	largeBatch  = 1_000_000
	produceSize = 2_000_000_000
)

func produceLarge(e *env) (rows, error) {
	b := rawclient.Batch(largeBatch, 1000)
	e.writes = produceSize
	load := func(c *cluster) (int64, error) {
		return produceRaw(c.leader.addr, c.topic, b, produceSize/largeBatch, 8)
	}
	s, err := e.pair(load, nil, sample.cpuPerGB, sample.mbPerSecond, sample.megabytes, sample.anonymousMegabytes)
	if err != nil {
		return nil, err
	}
	return rows{
		s[0].in(row{id: "T1", what: "produce RF=1, 1 MB batches", unit: "CPU-s/GB", lower: true, target: 1.15, kafkaTarget: 0.65}),
		s[1].in(row{id: "T1", what: "produce RF=1, 1 MB batches", unit: "MB/s"}),
		s[2].in(row{id: "T12", what: "RSS after that load", unit: "MB", lower: true, limit: 256}),
		s[3].in(row{id: "T12", what: "of it not pages of the binary", unit: "MB", lower: true}),
	}, nil
}

// withoutIdempotence disables idempotence, which the prototype lacks, and keeps the number of requests in flight the same.
var withoutIdempotence = []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5)}

// newProducer is a client that writes to partition 0 of the cluster's topic as fast as it can.
func newProducer(on *cluster, opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(on.leader.addr), kgo.DefaultProduceTopic(on.topic),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(200_000), kgo.ProducerBatchMaxBytes(1 << 20),
		kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner())}, opts...)...)
}

// produceWithKgo sends count records of the given size, by default with idempotence and acks=all.
func produceWithKgo(ctx context.Context, on *cluster, size, count int, opts ...kgo.Opt) (int64, error) {
	c, err := newProducer(on, opts...)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	value := make([]byte, size)
	var (
		mu     sync.Mutex
		failed error
	)
	done := func(_ *kgo.Record, err error) {
		if err != nil {
			mu.Lock()
			failed = err
			mu.Unlock()
		}
	}
	for range count {
		c.Produce(ctx, &kgo.Record{Value: value}, done)
	}
	if err := c.Flush(ctx); err != nil {
		return 0, err
	}
	mu.Lock()
	defer mu.Unlock()
	return int64(size) * int64(count), failed
}

func produceKgo(e *env) (rows, error) {
	var out rows
	for _, c := range []struct{ size, count int }{{100, 4_000_000}, {1000, 1_000_000}} {
		e.writes = int64(c.count) * int64(c.size+20)
		load := func(on *cluster) (int64, error) {
			return produceWithKgo(e.ctx, on, c.size, c.count, withoutIdempotence...)
		}
		rate := func(s sample) float64 { return float64(c.count) / s.wall.Seconds() }
		s, err := e.pair(load, nil, rate, sample.cpuPerGB, sample.megabytes)
		if err != nil {
			return nil, err
		}
		what := fmt.Sprintf("produce RF=1, kgo, %d B records", c.size)
		out = append(out,
			s[0].in(row{id: "T2", what: what, unit: "records/s", target: 0.8}),
			s[1].in(row{id: "T2", what: what, unit: "CPU-s/GB", lower: true}),
			s[2].in(row{id: "T12", what: "RSS after that load", unit: "MB", lower: true, limit: 256}))
	}
	return out, nil
}

const (
	fetchPiece = yardsticks.FetchPiece
	fetchLog   = 256 * fetchPiece
	fetchTotal = 4_000_000_000
)

func fetchLarge(e *env) (rows, error) {
	b := rawclient.Batch(fetchPiece/8, 1000)
	e.writes = fetchLog
	var looped series
	fill := func(c *cluster) error {
		if _, err := produceRaw(c.leader.addr, c.topic, b, fetchLog/len(b), 8); err != nil || e.beside != prototypes || c.kind != kbrokers {
			return err
		}
		return looped.fetchAndSendfile(e.ctx, c)
	}
	load := func(c *cluster) (int64, error) { return fetchRaw(c.leader.addr, c.topic, fetchPiece, fetchTotal) }
	s, err := e.pair(load, fill, sample.mbPerSecond, sample.cpuPerGB)
	if err != nil {
		return nil, err
	}
	const what = "fetch from page cache, 1 connection"
	out := rows{
		s[0].in(row{id: "T5", what: what, unit: "MB/s"}),
		s[1].in(row{id: "T5", what: what, unit: "CPU-s/GB", lower: true, target: 1.3}),
	}
	if len(looped.ours) > 0 {
		out = append(out, looped.in(row{id: "T5", what: what, unit: "MB/s", yardstickName: "raw sendfile loop", target: 0.8}))
	}
	return out, nil
}

// fetchAndSendfile reads the same log alternately from the broker and from a bare sendfile loop. It takes many short turns,
// because the memory bandwidth of a shared machine changes from second to second.
func (s *series) fetchAndSendfile(ctx context.Context, c *cluster) (err error) {
	const turns, part = 16, fetchTotal / 16
	files, err := filepath.Glob(filepath.Join(c.leader.data, c.topic+"-0", "*.log"))
	if err != nil || len(files) != 1 {
		return fmt.Errorf("the log should be one segment, not %q: %w", files, err)
	}
	loop, err := yardsticks.StartSendfile(ctx, files[0])
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, loop.Stop()) }()
	rate := func(took time.Duration) float64 { return part / 1e6 / took.Seconds() }
	return (&env{rounds: turns}).inTurn([]kind{kbrokers, prototypes}, func(k kind) error {
		if k != kbrokers {
			took, err := yardsticks.ReceivePieces(loop.Addr, part)
			s.add(k, rate(took))
			return err
		}
		begin := time.Now()
		_, err := fetchRaw(c.leader.addr, c.topic, fetchPiece, part)
		s.add(k, rate(time.Since(begin)))
		return err
	})
}

const (
	smallBatch       = 16 << 10
	smallConnections = 8
	smallPerConn     = 8_000
)

// produceInParallel sends count batches on each of smallConnections connections.
func (c *cluster) produceInParallel(records []byte, count int) error {
	var g errgroup.Group
	for range smallConnections {
		g.Go(func() error {
			_, err := produceRaw(c.leader.addr, c.topic, records, count, 4)
			return err
		})
	}
	return g.Wait()
}

func smallRequests(e *env) (rows, error) {
	b := rawclient.Batch(smallBatch, 1000)
	e.writes = smallBatch * smallConnections * smallPerConn
	load := func(c *cluster) (int64, error) {
		return int64(len(b)) * smallConnections * smallPerConn, c.produceInParallel(b, smallPerConn)
	}
	rate := func(s sample) float64 { return smallConnections * smallPerConn / s.wall.Seconds() }
	s, err := e.pair(load, nil, rate, sample.cpuPerGB)
	if err != nil {
		return nil, err
	}
	return rows{
		s[0].in(row{id: "T6", what: "produce 16 KB requests, 8 connections", unit: "requests/s", target: 0.9}),
		s[1].in(row{id: "T6", what: "produce 16 KB requests, 8 connections", unit: "CPU-s/GB", lower: true}),
	}, nil
}
