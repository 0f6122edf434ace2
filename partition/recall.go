package partition

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/protocol/record"
)

// RecallError means that a batch may be the retry of one that is only in tiered storage. The caller should call Partition.Recall.
// It is a REQUEST_TIMED_OUT, after which a producer sends the batch again and assumes nothing about its fate.
type RecallError struct{ ProducerID int64 }

func (e *RecallError) Error() string {
	return fmt.Sprintf("the earlier batches of producer %d are being read from tiered storage", e.ProducerID)
}

func (e *RecallError) Unwrap() error { return kerr.RequestTimedOut }

// Recall completes the window of a producer after a RecallError. read returns whole batches of the log from an offset on, wherever
// they are, and the offset after them. No lock is held meanwhile.
func (p *Partition) Recall(id int64, read func(from int64) (batches []byte, next int64, err error)) error {
	p.mu.Lock()
	below, partial := p.producers.partial(id)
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
	if now, still := p.producers.partial(id); partial && still && now == below && p.Generation() == generation {
		p.producers.recall(id, earlier)
	}
	return nil
}
