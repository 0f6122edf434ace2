package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
)

// produceRequest wraps one batch.
func produceRequest(tp model.TopicPartition, acks int16, b *record.Builder) *kmsg.ProduceRequest {
	batch, err := b.Finish()
	if err != nil {
		panic(err) // only a bug in the simulator builds a bad batch
	}
	return &kmsg.ProduceRequest{Version: 9, Acks: acks, TimeoutMillis: int32(clientTimeout.Milliseconds() - 105), Topics: []kmsg.ProduceRequestTopic{{
		Topic: tp.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: tp.Partition, Records: batch}},
	}}}
}

func produceCode(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }

// The isolation levels of Fetch.
const (
	readUncommitted = 0
	readCommitted   = 1
)

// fetchRequest is a consumer's Fetch that does not wait. Followers answer it too.
func fetchRequest(tp model.TopicPartition, offset int64, isolation int8) *kmsg.FetchRequest {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.Version, req.MaxBytes, req.MinBytes, req.IsolationLevel = 12, 1<<20, 1, isolation
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = tp.Partition, offset, 1<<20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: tp.Topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

func fetchCode(r *kmsg.FetchResponse) int16 {
	if r.ErrorCode != 0 {
		return r.ErrorCode
	}
	return r.Topics[0].Partitions[0].ErrorCode
}

// consumed is a record as an application sees it.
type consumed struct {
	offset     int64
	key, value string
	tombstone  bool
}

// span is what a consumer got for the offsets [from, to).
type span struct {
	from, to int64
	records  []consumed
	markers  int
	// markersTo is the offset after the last marker.
	markersTo int64
}

// add consumes batches the way the Java client does: it drops a transactional batch from the first offset of an aborted
// transaction up to that producer's next abort marker.
func (s *span) add(batches []byte, aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction) error {
	slices.SortFunc(aborted, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	aborting := map[int64]bool{}
	for b, err := range record.Split(batches) {
		if err == nil {
			err = b.VerifyCRC()
		}
		if err != nil {
			return err
		}
		for ; len(aborted) > 0 && aborted[0].FirstOffset <= b.LastOffset(); aborted = aborted[1:] {
			aborting[aborted[0].ProducerID] = true
		}
		switch {
		case b.NextOffset() <= s.to:
			err = fmt.Errorf("a batch that ends at offset %d follows offset %d", b.LastOffset(), s.to-1)
		case b.Count() == 0:
		case b.IsControl():
			s.markers, s.markersTo = s.markers+1, b.NextOffset()
			var commit bool
			if commit, _, _, err = record.ParseEndTxnMarker(b); !commit {
				delete(aborting, b.ProducerID())
			}
		case !b.IsTransactional() || !aborting[b.ProducerID()]:
			err = s.addRecords(b)
		}
		if err != nil {
			return err
		}
		s.to = b.NextOffset()
	}
	return nil
}

func (s *span) addRecords(b record.Batch) error {
	d := record.NewDecoder(1 << 20)
	defer d.Release()
	for r, err := range b.Records(d) {
		if err != nil {
			return err
		}
		if r.Offset >= s.to {
			s.records = append(s.records, consumed{r.Offset, string(r.Key), string(r.Value), r.Value == nil})
		}
	}
	return nil
}

func (s *span) addResponse(r *kmsg.FetchResponse) error {
	if err := kerr.ErrorForCode(fetchCode(r)); err != nil {
		return err
	}
	p := &r.Topics[0].Partitions[0]
	return s.add(p.RecordBatches, p.AbortedTransactions)
}

// latest returns the newest record of each key that is not deleted.
func (s *span) latest() map[string]consumed {
	table := map[string]consumed{}
	for _, r := range s.records {
		if table[r.key] = r; r.tombstone {
			delete(table, r.key)
		}
	}
	return table
}

// poll fetches once, from the leader or sometimes from a follower. The span is empty after an error.
func (c *client) poll(from *route, tp model.TopicPartition, offset int64, isolation int8) span {
	s := span{from: offset, to: offset}
	if c.w.chance(100) {
		from.node = pick(c.w, c.w.nodes...).id
	}
	if resp, err := send(c, from, fetchRequest(tp, offset, isolation), c.w.screenDamage); err == nil {
		c.must(s.addResponse(resp))
	} else {
		from.node = 0
	}
	return s
}

// scan reads all committed records of a node's replica in one instant, past the network.
func (n *node) scan(tp model.TopicPartition) (s span) {
	if a := n.w.archiveOf(tp); a != nil {
		return n.scanTiered(a)
	}
	for before := int64(-1); before < s.to; {
		before = s.to
		if err := s.addResponse(n.life.data.askNow(fetchRequest(tp, s.to, readCommitted)).(*kmsg.FetchResponse)); err != nil {
			n.w.fail("%s cannot be read on node %d at offset %d: %v", tp, n.id, s.to, err)
		}
	}
	return s
}

func (r consumed) String() string {
	switch {
	case r == consumed{}:
		return "nothing"
	case r.tombstone:
		return fmt.Sprintf("%q=null@%d", r.key, r.offset)
	}
	return fmt.Sprintf("%.200q=%q@%d", r.key, r.value, r.offset)
}

// dead counts the overwritten records and the tombstones, except for a last one, which waits for the next record.
func (s *span) dead() int {
	n := len(s.records)
	if n > 0 && s.records[n-1].tombstone {
		n--
	}
	return n - len(s.latest())
}
