package txncoord

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/coordtest"
	"github.com/kbroker/kbroker/protocol"
)

// world is the environment of a coordinator: its log, the brokers that write markers, and producer ids.
type world struct {
	log *coordtest.Log

	mu      sync.Mutex
	version int16
	nextID  int64
	// leader overrides the default leader, broker 1. Partitions in gone are deleted.
	leader map[model.TopicPartition]int32
	gone   map[model.TopicPartition]bool
	// refuse is the code that markers for a partition get; down makes requests fail.
	refuse map[model.TopicPartition]*kerr.Error
	down   bool
	// accept, when set, appends a marker to a partition, or refuses it.
	accept func(model.TopicPartition, model.Marker) error
	// written are the markers that partitions have taken, in order.
	written  []mark
	requests int
	// migratedAt is the answer of Options.LossEpoch.
	migratedAt int32
	// hold, when set, makes brokers wait before they write.
	hold chan struct{}
	// fenced is Options.Fenced.
	fenced func(context.Context, int64, int16, []model.TopicPartition) (bool, error)
}

type mark struct {
	tp     model.TopicPartition
	p      coordinator.Producer
	commit bool
	epoch  int32
}

func newWorld() *world {
	w := &world{log: coordtest.New(), version: 2, nextID: 1000, leader: map[model.TopicPartition]int32{},
		gone: map[model.TopicPartition]bool{}, refuse: map[model.TopicPartition]*kerr.Error{}}
	w.log.Lead(homePartition, 1)
	return w
}

var homePartition = model.TopicPartition{Topic: model.TransactionStateTopic}

func (w *world) set(fn func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fn()
}

func (w *world) NextProducerID(context.Context) (int64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nextID++
	return w.nextID, nil
}

func (w *world) Leader(tp model.TopicPartition) (int32, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.gone[tp] {
		return model.NoLeader, false
	}
	if b, ok := w.leader[tp]; ok {
		return b, true
	}
	return 1, true
}

func (w *world) WriteTxnMarkers(_ context.Context, _ int32, q *kmsg.WriteTxnMarkersRequest) (*kmsg.WriteTxnMarkersResponse, error) {
	w.mu.Lock()
	hold := w.hold
	w.mu.Unlock()
	if hold != nil {
		<-hold
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.requests++
	if w.down {
		return nil, errors.New("broken pipe")
	}
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	for _, m := range q.Markers {
		rm := kmsg.NewWriteTxnMarkersResponseMarker()
		rm.ProducerID = m.ProducerID
		for _, t := range m.Topics {
			rt := kmsg.NewWriteTxnMarkersResponseMarkerTopic()
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				tp := model.TopicPartition{Topic: t.Topic, Partition: p}
				rp := kmsg.NewWriteTxnMarkersResponseMarkerTopicPartition()
				rp.Partition = p
				if e := w.refuse[tp]; e != nil {
					rp.ErrorCode = e.Code
				} else if w.accept != nil {
					rp.ErrorCode = protocol.CodeOf(w.accept(tp, model.Marker{ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch,
						CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Committed, TransactionVersion: int16(m.TransactionVersion)}))
				} else {
					w.written = append(w.written, mark{tp, coordinator.Producer{ID: m.ProducerID, Epoch: m.ProducerEpoch}, m.Committed, m.CoordinatorEpoch})
				}
				rt.Partitions = append(rt.Partitions, rp)
			}
			rm.Topics = append(rm.Topics, rt)
		}
		resp.Markers = append(resp.Markers, rm)
	}
	return resp, nil
}

// marks returns what was written since the last call, by partition.
func (w *world) marks() []mark {
	w.mu.Lock()
	defer w.mu.Unlock()
	ms := w.written
	w.written = nil
	slices.SortFunc(ms, func(a, b mark) int { return comparePartitions(a.tp, b.tp) })
	return ms
}

// start runs a coordinator that leads the one partition of the transaction topic in a leader epoch.
func (w *world) start(t *testing.T, leaderEpoch int32) *lab {
	t.Helper()
	cfg, report, err := config.Load(config.Options{})
	require.NoError(t, err, "%v", report)
	core, logs := observer.New(zap.WarnLevel)
	c, err := New(Options{
		LossEpoch: func(int32) int32 { w.mu.Lock(); defer w.mu.Unlock(); return w.migratedAt },
		Log:       w.log, Config: cfg.Transactions, Partitions: func() int32 { return 1 }, ProducerIDs: w, Leaders: w, Markers: w, Logger: zap.New(core),
		Version: func() int16 { w.mu.Lock(); defer w.mu.Unlock(); return w.version }, Fenced: w.fenced,
	})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); require.NoError(t, c.Run(ctx)) }()
	c.Elected(0, leaderEpoch)
	synctest.Wait()
	l := &lab{Coordinator: c, t: t, w: w, logs: logs, stop: func() { cancel(); <-ended }}
	t.Cleanup(l.stop)
	return l
}

// lab is a running coordinator with short ways to ask it.
type lab struct {
	*Coordinator
	t    *testing.T
	w    *world
	logs *observer.ObservedLogs
	stop func()
}

// story runs a test in virtual time with a coordinator in epoch 1.
func story(t *testing.T, fn func(t *testing.T, w *world, l *lab)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		fn(t, w, w.start(t, 1))
	})
}

type identity = coordinator.Producer

var noProducer = identity{ID: -1, Epoch: -1}

func (l *lab) init(id string, from identity) (identity, error) {
	q := kmsg.NewPtrInitProducerIDRequest()
	q.Version, q.TransactionalID, q.TransactionTimeoutMillis = 5, &id, 60_000
	q.ProducerID, q.ProducerEpoch = from.ID, from.Epoch
	r := l.InitProducerID(l.t.Context(), q)
	return identity{ID: r.ProducerID, Epoch: r.ProducerEpoch}, kerr.ErrorForCode(r.ErrorCode)
}

func tps(names ...string) []model.TopicPartition {
	out := make([]model.TopicPartition, len(names))
	for i, n := range names {
		out[i] = model.TopicPartition{Topic: n}
	}
	return out
}

// add makes partition 0 of each topic part of the transaction, as brokers do for clients of the given version.
func (l *lab) add(id string, p identity, version int16, topics ...string) error {
	for _, e := range l.Join(l.t.Context(), &Membership{TransactionalID: id, Producer: p, Partitions: tps(topics...), EpochBump: version >= 2}) {
		if e != nil {
			return e
		}
	}
	return nil
}

func (l *lab) end(id string, p identity, version int16, commit bool) (identity, error) {
	q := kmsg.NewPtrEndTxnRequest()
	q.Version, q.TransactionalID, q.ProducerID, q.ProducerEpoch, q.Commit = 4, id, p.ID, p.Epoch, commit
	if version >= 2 {
		q.Version = 5
	}
	r := l.EndTxn(l.t.Context(), q)
	return identity{ID: r.ProducerID, Epoch: r.ProducerEpoch}, kerr.ErrorForCode(r.ErrorCode)
}

func (l *lab) state(id string) string { return l.Describe(l.t.Context(), id).State }

func (l *lab) mustInit(id string) identity {
	l.t.Helper()
	p, err := l.init(id, noProducer)
	require.NoError(l.t, err)
	return p
}

// awaitCompletion lets markers arrive and transactions complete.
func awaitCompletion() { time.Sleep(time.Second); synctest.Wait() }

func initQuery(id string, timeoutMs int32) *kmsg.InitProducerIDRequest {
	q := kmsg.NewPtrInitProducerIDRequest()
	q.Version, q.TransactionalID, q.TransactionTimeoutMillis = 5, &id, timeoutMs
	return q
}
