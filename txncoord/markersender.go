package txncoord

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/waits"
)

// Leaders looks up the leaders of partitions. Safe for concurrent use.
type Leaders interface {
	// Leader returns the broker that leads a partition, or model.NoLeader. exists is false if the partition was deleted.
	Leader(tp model.TopicPartition) (broker int32, exists bool)
}

// Markers sends WriteTxnMarkers to a broker, which may be this one. Calls for different brokers run concurrently. Calls for the same
// broker never overlap.
type Markers interface {
	WriteTxnMarkers(ctx context.Context, broker int32, req *kmsg.WriteTxnMarkersRequest) (*kmsg.WriteTxnMarkersResponse, error)
}

const (
	// markersPerRequest bounds one request, because the broker answers only when all its markers are committed.
	markersPerRequest = 2048
	// markerTimeout bounds one request. The outcome is unknown after a timeout, so markers may be written twice.
	markerTimeout = 30 * time.Second
	// markerRetry and maxMarkerRetry bound the back-off. Most failures are leader changes that end within milliseconds, but a
	// partition can lack replicas for hours.
	markerRetry    = 20 * time.Millisecond
	maxMarkerRetry = time.Second
	// backoffDivisor sets the back-off to this fraction of the time that the delivery has already taken.
	backoffDivisor = 8
	// A delivery is logged as stuck after stuckAfter, which exceeds an ordinary failover, and then every stuckLogInterval.
	stuckAfter       = waits.ReportAfter
	stuckLogInterval = time.Minute
)

// delivery tracks the markers of one decision.
type delivery struct {
	Decision
	// home is the partition of the transaction topic that holds the decision. epoch is its leader epoch, the coordinator epoch. A partition
	// that has a marker of the next coordinator refuses a late one of this, which could otherwise end a later transaction.
	home, epoch int32
	// generation is the generation of home when the delivery began. A partition that is lost and regained delivers again.
	generation uint64
	began      time.Time

	// The sender's lock guards these.
	unwritten int
	warnAt    time.Time
}

// pendingMarker is the marker of a delivery for one partition. Without a topic it stands for a retry of the completion.
type pendingMarker struct {
	*delivery
	tp      model.TopicPartition
	retryAt time.Time
}

// markerSender sends markers until each partition has written its marker or is deleted (txncoord.T5). It never gives up, however long a
// partition is away: consumers may have read the transaction in the others, and would wait in this one for ever. A deleted partition
// has nobody left to tell, and waiting for it would block the transactional id. Partitions are known by name, so a topic that has been
// created again by then gets the marker, which ends nothing there.
//
//	send --> route --> the leader's queue --> sendBatch --> finish --> complete, after the last marker
//	           ^ |                               |
//	           +-+-- retryLoop <-----------------+  no leader, no answer, or an error
//
// It has one request in flight for each broker. Safe for concurrent use.
type markerSender struct {
	leaders Leaders
	markers Markers
	log     *zap.Logger
	// complete is called when all markers of a delivery are written.
	complete func(*delivery)

	ctx       context.Context
	cancel    context.CancelFunc
	loops     loop.Group
	retryHint loop.Hint
	// stuck has the deliveries that have failed for longer than stuckAfter.
	stuck waits.Set

	mu struct {
		sync.Mutex
		queues      map[int32]*brokerQueue
		retries     []pendingMarker
		generations map[int32]uint64 // how often each partition of the transaction topic was lost
		pending     int              // markers that are queued, in flight or waiting for a retry
		closed      bool
	}
}

// brokerQueue holds the markers for one broker. Its loop lives as long as the sender, because brokers are few.
type brokerQueue struct {
	broker  int32
	hint    loop.Hint
	markers []pendingMarker // guarded by the sender's lock
}

func newMarkerSender(o *Options, complete func(*delivery)) *markerSender {
	s := &markerSender{
		leaders: o.Leaders, markers: o.Markers, log: logging.Limit(o.Logger, 10*time.Second, 3), complete: complete,
		loops: loop.Group{Scheduler: o.Scheduler}, retryHint: loop.NewHint(),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.mu.queues, s.mu.generations = map[int32]*brokerQueue{}, map[int32]uint64{}
	return s
}

func (s *markerSender) start() { s.loops.Go("transaction marker retries", s.retryLoop) }

// close abandons all deliveries and waits for the loops.
func (s *markerSender) close() {
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	s.cancel()
	s.loops.Wait()
}

// send starts a delivery. It does not block.
func (s *markerSender) send(d *delivery) {
	markers := make([]pendingMarker, len(d.Partitions))
	for i, tp := range d.Partitions {
		markers[i] = pendingMarker{delivery: d, tp: tp}
	}
	d.began = time.Now()
	s.mu.Lock()
	d.unwritten, d.generation, d.warnAt = len(markers), s.mu.generations[d.home], d.began.Add(stuckAfter)
	s.mu.pending += len(markers)
	s.mu.Unlock()
	if len(markers) == 0 {
		s.complete(d)
		return
	}
	s.route(markers)
}

// isCurrent reports whether this broker has led the home partition of d ever since d began.
func (s *markerSender) isCurrent(d *delivery) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return d.generation == s.mu.generations[d.home]
}

// route queues markers for the leaders of their partitions.
func (s *markerSender) route(markers []pendingMarker) {
	var unneeded []pendingMarker
	s.mu.Lock()
	for _, m := range markers {
		if s.mu.closed || m.generation != s.mu.generations[m.home] {
			s.mu.pending-- // the next coordinator delivers it
			s.stuck.End(m.delivery)
			continue
		}
		switch broker, exists := s.leaders.Leader(m.tp); {
		case !exists || m.tp.Topic == "": // The partition is deleted, or only the completion is left to retry.
			unneeded = append(unneeded, m)
		case broker == model.NoLeader:
			s.retryLocked(m, kerr.LeaderNotAvailable)
		default:
			q := s.queueLocked(broker)
			q.markers = append(q.markers, m)
			q.hint.Wake()
		}
	}
	s.mu.Unlock()
	s.finish(unneeded)
}

func (s *markerSender) queueLocked(broker int32) *brokerQueue {
	q := s.mu.queues[broker]
	if q == nil {
		q = &brokerQueue{broker: broker, hint: loop.NewHint()}
		s.mu.queues[broker] = q
		s.loops.Go(fmt.Sprintf("transaction markers to broker %d", broker), func() { s.sendLoop(q) })
	}
	return q
}

// retryCompletion calls complete again for d after a back-off.
func (s *markerSender) retryCompletion(d *delivery, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d.unwritten = 1
	s.mu.pending++
	s.retryLocked(pendingMarker{delivery: d}, cause)
}

// retryLocked schedules another attempt and logs deliveries that are stuck.
func (s *markerSender) retryLocked(m pendingMarker, cause error) {
	now := time.Now()
	age := now.Sub(m.began)
	m.retryAt = now.Add(min(age/backoffDivisor, maxMarkerRetry))
	s.mu.retries = append(s.mu.retries, m)
	s.retryHint.Wake()
	if age < stuckAfter {
		return
	}
	advice := "bring the partition's replicas back, elect an unclean leader, or delete its topic"
	if m.tp.Topic == "" {
		m.tp, advice = model.TopicPartition{Topic: model.TransactionStateTopic, Partition: m.home}, "bring the partition's replicas back"
	}
	s.stuck.NoteSince(m.delivery, fmt.Sprintf("%.255q waits for %s: %v", m.TransactionalID, m.tp, cause), m.began)
	if now.Before(m.warnAt) {
		return
	}
	m.warnAt = now.Add(stuckLogInterval)
	s.log.Warn("a decided transaction waits for a partition, and its transactional id cannot be used meanwhile; "+advice,
		zap.String("transactional_id", m.TransactionalID), zap.Stringer("partition", m.tp), zap.Duration("waiting", age), zap.Error(cause))
}

// retryLoop routes markers again when their back-off has passed. It runs at most once per markerRetry, so that retries share requests.
func (s *markerSender) retryLoop() {
	for s.loops.Sleep(s.ctx, loop.Forever, s.retryHint) && s.loops.Sleep(s.ctx, markerRetry, nil) {
		s.route(s.dueRetries(time.Now()))
	}
}

func (s *markerSender) dueRetries(now time.Time) (due []pendingMarker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.retries = slices.DeleteFunc(s.mu.retries, func(m pendingMarker) bool {
		if m.retryAt.After(now) {
			return false
		}
		due = append(due, m)
		return true
	})
	if len(s.mu.retries) > 0 {
		s.retryHint.Wake()
	}
	return due
}

// finish counts markers as written and completes the deliveries that have none left.
func (s *markerSender) finish(markers []pendingMarker) {
	var delivered []*delivery
	s.mu.Lock()
	s.mu.pending -= len(markers)
	for _, m := range markers {
		m.unwritten--
		if m.unwritten == 0 {
			delivered = append(delivered, m.delivery)
		}
	}
	s.mu.Unlock()
	for _, d := range delivered {
		s.stuck.End(d)
		s.complete(d)
	}
}

func (s *markerSender) sendLoop(q *brokerQueue) {
	for s.loops.Sleep(s.ctx, loop.Forever, q.hint) {
		for batch := s.nextBatch(q); len(batch) > 0; batch = s.nextBatch(q) {
			s.sendBatch(q.broker, batch)
		}
	}
}

func (s *markerSender) nextBatch(q *brokerQueue) []pendingMarker {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := min(len(q.markers), markersPerRequest)
	batch := q.markers[:n:n]
	q.markers = q.markers[n:]
	if len(q.markers) == 0 {
		q.markers = nil
	}
	return batch
}

var errNoAnswer = errors.New("the partition's leader did not answer")

// sendBatch sends markers to one broker and schedules retries for those that it did not write.
func (s *markerSender) sendBatch(broker int32, batch []pendingMarker) {
	ctx, cancel := context.WithTimeout(s.ctx, markerTimeout)
	defer cancel()
	resp, err := s.markers.WriteTxnMarkers(ctx, broker, markersRequest(batch))
	if s.ctx.Err() != nil {
		return
	}
	if err != nil {
		s.log.Warn("markers of transactions do not reach a broker; they will be sent again", zap.Int32("broker", broker), zap.Int("markers", len(batch)), zap.Error(err))
	}
	codes := markerCodes(resp)
	var written []pendingMarker
	s.mu.Lock()
	for _, m := range batch {
		if err := s.outcome(m, codes); err == nil {
			written = append(written, m)
		} else {
			s.retryLocked(m, err)
		}
	}
	s.mu.Unlock()
	s.finish(written)
}

// outcome returns nil if a response shows that the partition needs nothing more.
func (s *markerSender) outcome(m pendingMarker, codes map[markerKey]int16) error {
	err := errNoAnswer
	if code, ok := codes[markerKey{m.Producer.ID, m.tp}]; ok {
		err = kerr.ErrorForCode(code)
	}
	if s.isWritten(m, err) {
		return nil
	}
	return err
}

// isWritten reports whether an answer shows that the partition has the marker. A newer producer epoch shows it too: it belongs to a
// later transaction, which can begin only after this one is complete.
func (s *markerSender) isWritten(m pendingMarker, err error) bool {
	switch {
	case err == nil:
		return true
	case errors.Is(err, kerr.InvalidProducerEpoch):
		s.log.Info("a partition knows a newer epoch than the marker of a transaction", zap.String("transactional_id", m.TransactionalID),
			zap.Stringer("partition", m.tp), zap.Int64("producer_id", m.Producer.ID), zap.Int16("epoch", m.Producer.Epoch))
		return true
	default:
		s.log.Debug("a marker will be sent again", zap.String("transactional_id", m.TransactionalID), zap.Stringer("partition", m.tp), zap.Error(err))
		return false
	}
}

// abandon drops the deliveries of a partition of the transaction topic that this broker no longer leads.
func (s *markerSender) abandon(home int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.generations[home]++
	drop := func(markers []pendingMarker) []pendingMarker {
		kept := slices.DeleteFunc(markers, func(m pendingMarker) bool {
			if m.home == home {
				s.stuck.End(m.delivery)
			}
			return m.home == home
		})
		s.mu.pending -= len(markers) - len(kept)
		return kept
	}
	s.mu.retries = drop(s.mu.retries)
	for _, q := range s.mu.queues {
		q.markers = drop(q.markers)
	}
}

// backlog returns the number of markers that are not known to be written.
func (s *markerSender) backlog() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.pending
}
