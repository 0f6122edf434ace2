package partition

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// recallSpan is how many offsets are searched for a producer's earlier batches. Batches that it can still retry were in
// flight with its last one, so they are close to it. The bound limits how long the lock is held.
const recallSpan = 1 << 16

// RecallError means that a batch may be the retry of one that is only in tiered storage. The owner should call Partition.Recall.
// It is a REQUEST_TIMED_OUT, after which a producer sends the batch again and assumes nothing about its fate.
type RecallError struct{ ProducerID int64 }

func (e *RecallError) Error() string {
	return fmt.Sprintf("the earlier batches of producer %d are being read from tiered storage", e.ProducerID)
}

func (e *RecallError) Unwrap() error { return kerr.RequestTimedOut }

// recallLocked finds the batches of a producer that end below an offset on the disk, for the producers' window.
func (p *Partition) recallLocked(id, below int64) error {
	var earlier producer.Earlier
	from := max(p.LocalStart(), below-recallSpan)
	for _, s := range p.log.From(from) {
		first, ok, err := s.Find(from)
		if err != nil {
			return err
		}
		if !ok || first.Header.BaseOffset >= below {
			continue
		}
		err = s.Headers(first.Pos, func(f segment.Found) bool {
			if f.Header.BaseOffset < below && f.Header.ProducerID == id && !f.Header.IsControl() {
				earlier.Add(headerBatch(&f.Header))
			}
			return f.Header.BaseOffset < below
		})
		if err != nil {
			return err
		}
	}
	if from > max(p.LogStartOffset(), below-recallSpan) {
		p.mu.producers.RecallSome(id, earlier)
	} else {
		p.mu.producers.Recall(id, earlier)
	}
	return nil
}

// Recall completes the window of a producer after a RecallError. read returns whole batches of the log from an offset on, wherever
// they are, and the offset after them. No lock is held meanwhile.
func (p *Partition) Recall(id int64, read func(from int64) (batches []byte, next int64, err error)) error {
	p.mu.Lock()
	below, partial := p.mu.producers.Partial(id)
	generation := p.Generation()
	p.mu.Unlock()
	var earlier producer.Earlier
	for at := max(p.LogStartOffset(), below-recallSpan); partial && at < below; {
		batches, next, err := read(at)
		if err != nil {
			return err
		}
		if next <= at { // compaction has left nothing
			break
		}
		for b, err := range record.Split(batches) {
			if err != nil {
				return err
			}
			if b.BaseOffset() < below && b.ProducerID() == id && !b.IsControl() {
				earlier.Add(producerBatch(b))
			}
		}
		at = next
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if now, still := p.mu.producers.Partial(id); partial && still && now == below && p.Generation() == generation {
		p.mu.producers.Recall(id, earlier)
	}
	return nil
}
