package group

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/coordtest"
	"github.com/kbroker/kbroker/internal/coordinator/group/classic"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/metadata"
)

// topicID is the id that a topic gets unless a test chooses another.
func topicID(name string) (id model.UUID) {
	copy(id[:], name)
	return id
}

// topicRecords creates the partitions from..to-1 of a topic, and the topic itself if from is 0.
func topicRecords(name string, id model.UUID, from, to int32) (out []metadata.Record) {
	if from == 0 {
		out = append(out, &metadata.TopicRecord{Name: name, ID: id})
	}
	for p := from; p < to; p++ {
		out = append(out, &metadata.PartitionRecord{TopicID: id, Index: p, State: metadata.Partition{
			Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: []model.UUID{{}}, Incarnations: []int64{1}}})
	}
	return out
}

// cluster is the metadata and the configuration that a coordinator sees.
type cluster struct {
	image  atomic.Pointer[metadata.Image]
	config atomic.Pointer[config.Config]
}

var defaultConfig = sync.OnceValue(config.Default)

// newCluster has the topics t, u and v with two partitions each.
func newCluster() *cluster {
	c, cfg := &cluster{}, *defaultConfig()
	cfg.Groups.MaxSize, cfg.Groups.Threads, cfg.Groups.InitialRebalanceDelay = 3, 2, 3*time.Second
	cfg.Offsets.MetadataMaxBytes, cfg.Offsets.LoadBuffer = 10, 4096
	c.config.Store(&cfg)
	c.image.Store(metadata.Empty())
	c.apply(&metadata.FeatureRecord{Name: metadata.FeatureGroupVersion, Level: 1}, &metadata.FeatureRecord{Name: metadata.FeatureStreamsVersion, Level: 1})
	for _, name := range []string{"t", "u", "v"} {
		c.apply(topicRecords(name, topicID(name), 0, 2)...)
	}
	return c
}

// apply changes the image without telling a coordinator.
func (c *cluster) apply(records ...metadata.Record) *metadata.Delta {
	img, d, err := c.image.Load().Apply(records)
	if err != nil {
		panic(err)
	}
	c.image.Store(img)
	return d
}

func (c *cluster) deleteTopic(name string) *metadata.Delta {
	return c.apply(&metadata.RemoveTopicRecord{ID: c.image.Load().Topic(name).ID})
}

// recreateTopic replaces a topic in a single delta.
func (c *cluster) recreateTopic(name string, id model.UUID) *metadata.Delta {
	return c.deleteTopic(name).Merge(c.apply(topicRecords(name, id, 0, 2)...))
}

func (c *cluster) options(log coordinator.Log, partitions int32) Options {
	return Options{Log: log, Config: c.config.Load, Image: c.image.Load, Partitions: func() int32 { return partitions }}
}

// bareShard returns a shard without a runtime. The test replays its records.
func (c *cluster) bareShard() *shard {
	return newShard(&kind.Env{Timers: &coordinator.Timers{}, Logger: zap.NewNop(), Config: c.config.Load, Image: c.image.Load,
		MaxBatchBytes: func() int { return 1 << 20 }, NewMemberID: numbered(), HighWatermark: func() int64 { return math.MaxInt64 }}, &counters{})
}

// decodeClassic reads the record of a classic group. The group is nil for a tombstone.
func decodeClassic(t *testing.T, key, value []byte) (string, *kind.ClassicGroup) {
	groups := classic.New(&kind.Env{}, &classic.Stats{})
	id, err := groups.Replay(coordinator.Position{}, coordinator.Record{Key: key, Value: value})
	require.NoError(t, err)
	return id, groups.Snapshot(id)
}

// Handlers serves a request as a broker does.
type Handlers func(context.Context, identity.Caller, kmsg.Request) kmsg.Response

// NewHandlers puts the real API handlers in front of a coordinator. handlers_test.go sets it, because only an external
// test package may import them.
var NewHandlers func(*Coordinator, Options) Handlers

// numbered makes predictable member ids: a-1, a-2, b-1.
func numbered() func(string) string {
	var mu sync.Mutex
	n := map[string]int{}
	return func(prefix string) string {
		mu.Lock()
		defer mu.Unlock()
		n[prefix]++
		return fmt.Sprintf("%s-%d", prefix, n[prefix])
	}
}

// lab is a coordinator on a log in memory with one partition, in virtual time.
type lab struct {
	t   *testing.T
	log *coordtest.Log
	co  *Coordinator
	*cluster
	serve Handlers
	opts  Options
	epoch int32
	ctx   context.Context
	stop  func()
}

// end ends a transaction in a partition and returns when its marker is committed, or ctx ends.
func (l *lab) end(ctx context.Context, partition int32, m model.Marker) error {
	done := make(chan error, 1)
	l.co.WriteMarker(partition, m, func(err error) { done <- err })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

var offsetsTP = model.TopicPartition{Topic: model.GroupMetadataTopic}

// inLab runs fn with a coordinator that leads its partition.
func inLab(t *testing.T, fn func(l *lab), change ...func(*Options)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &lab{t: t, log: coordtest.New(), cluster: newCluster(), ctx: t.Context()}
		l.opts = l.options(l.log, 1)
		l.opts.NewMemberID = numbered()
		for _, c := range change {
			c(&l.opts)
		}
		l.start()
		l.elect()
		defer l.stop()
		fn(l)
	})
}

func (l *lab) start() {
	co, err := New(l.opts)
	require.NoError(l.t, err)
	l.co, l.serve = co, checkingErrors(l.t, NewHandlers(co, l.opts))
	ctx, cancel := context.WithCancel(l.ctx)
	done := make(chan error, 1)
	go func() { done <- co.Run(ctx) }()
	l.stop = func() {
		cancel()
		require.NoError(l.t, <-done)
	}
}

// elect gives the partition to the coordinator in the epoch after the next, so that it is loaded anew.
func (l *lab) elect() {
	l.epoch += 2
	l.log.Lead(offsetsTP, l.epoch)
	l.co.Elected(0, l.epoch)
	synctest.Wait()
}

// request sends a request through the handlers.
func (l *lab) request(c identity.Caller, req kmsg.Request) kmsg.Response {
	return l.serve(l.ctx, c, req)
}

// overTheWire is what a client of that version sees of a response.
func overTheWire(t *testing.T, resp kmsg.Response) kmsg.Response {
	t.Helper()
	seen := kmsg.ResponseForKey(resp.Key())
	seen.SetVersion(resp.GetVersion())
	require.NoError(t, seen.ReadFrom(resp.AppendTo(nil)))
	return seen
}

// subscription is a consumer's metadata for topics.
func subscription(topics ...string) []byte {
	m := kmsg.NewConsumerMemberMetadata()
	m.Topics = topics
	return m.AppendTo(nil)
}
