package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/record"
)

// startCompaction runs an idempotent producer of values and tombstones, and a consumer, on a compacted topic.
func startCompaction(w *world) {
	l := w.newLedger(w.newName(), 0, true)
	w.spawn("table producer", func(c *client) {
		c.createTopics(newTopic(l.tp.Topic, 1, 3, compactedTopic...))
		w.spawn("table consumer", l.consume)
		for p := c.newWriter(l); !w.safe; c.pause(500 * time.Millisecond) {
			p.writeBatch()
		}
	})
}

// compactedTopic makes the last segment roll by itself, so that every tombstone can go in the end.
var compactedTopic = []string{"cleanup.policy=compact", "max.compaction.lag.ms=1000"}

// writer is an idempotent producer with one batch in flight.
type writer struct {
	*client
	ledger *ledger
	leader *route
	next   record.Options
}

func (c *client) newWriter(l *ledger) *writer {
	req := &kmsg.InitProducerIDRequest{Version: 4, ProducerID: -1, ProducerEpoch: -1}
	leader := c.toLeader(l.tp)
	resp, err := ask(c, leader, req, initCode)
	c.must(err)
	return &writer{c, l, leader, record.Options{Idempotent: true, ProducerID: resp.ProducerID}}
}

func initCode(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode }

func (p *writer) writeBatch() { p.must(p.write(nil, func(*kmsg.ProduceRequest) {})) }

// write sends a new batch until it is acknowledged or refused for good.
func (p *writer) write(txn *transaction, adjust func(*kmsg.ProduceRequest)) error {
	writes := p.ledger.newWrites(txn)
	req := produceRequest(p.ledger.tp, -1, buildBatch(p.next, writes))
	adjust(req)
	return p.retry(func() error {
		resp, err := send(p.client, p.leader, req, produceCode)
		if txn == nil && errors.Is(err, kerr.OutOfOrderSequenceNumber) {
			p.leader.node = 0
			return kerr.NotLeaderForPartition // a deposed leader lacks the batches that its successor has accepted
		}
		if err == nil {
			p.ledger.acknowledged(p.client, writes, resp.Topics[0].Partitions[0].BaseOffset)
			p.next.BaseSequence += int32(len(writes))
		}
		return err
	})
}

func isCompacted(img *metadata.Image, topic string) bool {
	return img.Config(metadata.ResourceTopic, topic)["cleanup.policy"] == "compact"
}

// verifyEquivalent checks that all replicas of a compacted partition yield the same newest record per key. It needs no ledger,
// so it covers the coordinators' topics too.
func (w *world) verifyEquivalent(tp model.TopicPartition, replicas []int32) {
	first := w.node(replicas[0]).scan(tp)
	for _, id := range replicas[1:] {
		other := w.node(id).scan(tp)
		if d := difference(other.latest(), first.latest()); d != "" {
			w.fail("%s: node %d disagrees with node %d: %s", tp, id, replicas[0], d)
		}
	}
}

// difference describes the first key on which two tables differ, or returns "".
func difference(got, want map[string]consumed) string {
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want))) {
		if got[key] != want[key] {
			return fmt.Sprintf("it has %v instead of %v", got[key], want[key])
		}
	}
	return ""
}

// garbage names a replica that still holds a tombstone, a marker or an overwritten record, or returns "". Coordination may
// delay their removal while a replica is away, but not once all are back. Only the end of the log stays.
func (w *world) garbage() string {
	for _, l := range w.ledgers {
		if !l.compacted {
			continue
		}
		for _, id := range w.image.Partition(l.tp).Replicas {
			s := w.node(id).scan(l.tp)
			if s.markers > 0 && s.markersTo == s.to {
				s.markers--
			}
			if dead := s.dead(); dead+s.markers > 0 {
				return fmt.Sprintf("%s on node %d still holds %d tombstones or overwritten records and %d markers", l.tp, id, dead, s.markers)
			}
		}
	}
	return ""
}
