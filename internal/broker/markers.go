package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/protocol"
)

// MarkerRequest is one EndTxn marker for a list of partitions (WriteTxnMarkers).
type MarkerRequest struct {
	Marker     model.Marker
	Partitions []model.TopicPartition
	// Sequence and LeaderEpochs come from StampMarkers. They are empty in requests from tools and from Apache Kafka.
	Sequence     protocol.MarkerSequence
	LeaderEpochs map[model.TopicPartition]int32
}

// markerOrder fences late WriteTxnMarkers requests. A coordinator repeats a request that has timed out, and the original may still
// arrive after that. Before transaction version 2 a producer keeps its epoch, so the late marker would end its next transaction.
// If the repetition came to this broker, it had a later sequence. If it went to another broker, the leader epoch has changed.
type markerOrder struct {
	sent    atomic.Int64
	senders sync.Map // id of a registered broker -> *markerSource
}

// markerSource is the latest request from one broker. Its lock is held across the appends and is taken before any lock of a replica.
type markerSource struct {
	sync.Mutex
	latest protocol.MarkerSequence
}

var (
	errMarkerLate      = fmt.Errorf("the marker was not acknowledged in time: %w", kerr.RequestTimedOut)
	errMarkerOvertaken = fmt.Errorf("the coordinator has given this request up and sent a later one: %w", kerr.RequestTimedOut)
)

// StampMarkers tags a request of this broker's transaction coordinator, so that the receiver can refuse it if it arrives late. The
// caller must have at most one request in flight per receiver.
func (b *Broker) StampMarkers(req *kmsg.WriteTxnMarkersRequest) {
	protocol.SetMarkerSequence(req, protocol.MarkerSequence{Broker: b.o.NodeID, BrokerEpoch: b.Epoch(), Number: b.markerOrder.sent.Add(1)})
	img := b.newest.Load()
	for _, m := range req.Markers {
		for i, t := range m.Topics {
			epochs := make([]int32, len(t.Partitions))
			for k, index := range t.Partitions {
				if p := img.Partition(model.TopicPartition{Topic: t.Topic, Partition: index}); p != nil {
					epochs[k] = p.LeaderEpoch
				}
			}
			protocol.SetMarkerLeaderEpochs(&m.Topics[i], epochs)
		}
	}
}

// WriteMarkers appends markers in the order of the requests and waits until all are committed or ctx ends. It returns one error per
// request and partition, in their order.
func (b *Broker) WriteMarkers(ctx context.Context, reqs []MarkerRequest) [][]error {
	type outcome struct {
		req, partition int
		err            error
	}
	errs, total := make([][]error, len(reqs)), 0
	for i := range reqs {
		errs[i] = slices.Repeat([]error{errMarkerLate}, len(reqs[i].Partitions))
		total += len(errs[i])
	}
	outcomes, progress := make(chan outcome, total), loop.NewHint() // late outcomes must not block
	var waits []func()
	for i := range reqs {
		waits = append(waits, b.writeMarkersInOrder(&reqs[i], func(k int, err error) {
			outcomes <- outcome{i, k, err}
			progress.Wake()
		})...)
	}
	for len(outcomes) < total && b.loops.Sleep(ctx, loop.Forever, progress) {
	}
	if ctx.Err() != nil {
		for _, expire := range waits {
			expire()
		}
	}
	for range len(outcomes) {
		o := <-outcomes
		errs[o.req][o.partition] = o.err
	}
	return errs
}

// writeMarkersInOrder appends the markers of req, unless a later request has overtaken it. It calls done once per partition index.
func (b *Broker) writeMarkersInOrder(req *MarkerRequest, done func(int, error)) (waits []func()) {
	if s := req.Sequence; s.Number > 0 && b.newest.Load().Broker(s.Broker) != nil {
		stored, _ := b.markerOrder.senders.LoadOrStore(s.Broker, &markerSource{latest: s})
		source := stored.(*markerSource)
		source.Lock()
		defer source.Unlock()
		if s.Before(source.latest) {
			for k := range req.Partitions {
				done(k, errMarkerOvertaken)
			}
			return nil
		}
		source.latest = s
	}
	for k, tp := range req.Partitions {
		if expire := b.writeMarker(tp, req, func(err error) { done(k, err) }); expire != nil {
			waits = append(waits, expire)
		}
	}
	return waits
}

// writeMarker appends one marker and calls done when it is committed or has failed. The result, if not nil, gives up the wait.
func (b *Broker) writeMarker(tp model.TopicPartition, req *MarkerRequest, done func(error)) func() {
	r, err := b.markerTarget(tp, req)
	if err != nil {
		done(err)
		return nil
	}
	if c := b.coordinators[tp.Topic]; c != nil {
		c.WriteMarker(tp.Partition, req.Marker, func(err error) { done(leadershipError(err)) })
		return nil
	}
	ap, err := r.AppendMarker(req.Marker)
	if errors.As(err, new(*replica.MirroredError)) {
		done(b.markerOutcomeInMirror(tp))
		return nil
	}
	if err != nil {
		done(err)
		return nil
	}
	return r.OnCommitted(ap.Epoch, ap.End(), done)
}

// markerTarget validates a marker and returns the replica that it goes to.
func (b *Broker) markerTarget(tp model.TopicPartition, req *MarkerRequest) (*hosted, error) {
	r, err := b.lookup(TopicRef{Name: tp.Topic}, tp.Partition)
	if err != nil {
		return nil, err
	}
	if m := &req.Marker; m.ProducerID < 0 || m.ProducerEpoch < 0 { // a replay of the log would ignore it; the code is Kafka's
		return nil, fmt.Errorf("no producer has id %d and epoch %d: %w", m.ProducerID, m.ProducerEpoch, kerr.UnknownServerError)
	}
	if epoch, stamped := req.LeaderEpochs[tp]; stamped {
		return r, r.CheckLeaderEpoch(epoch, true)
	}
	return r, nil
}

// leadershipError translates the errors of a coordinator that is not ready. The sender of a marker expects the errors of a partition.
func leadershipError(err error) error {
	for _, e := range []error{kerr.NotCoordinator, kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable} {
		if errors.Is(err, e) {
			return fmt.Errorf("%w: %w", kerr.NotLeaderForPartition, err)
		}
	}
	return err
}
