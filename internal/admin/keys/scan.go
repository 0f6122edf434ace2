package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/audit"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/protocol/record"
)

// unpacker decompresses the batches of all partitions one at a time, which bounds the memory and orders the visits.
type unpacker struct {
	mu      sync.Mutex
	decoder *record.Decoder
}

func (t *Topic) newDecoder() *record.Decoder {
	return record.NewDecoder(cmp.Or(t.MaxBatchBytes, record.MaxBatchContent))
}

// scan reads a partition from its start, as a consumer does.
type scan struct {
	*unpacker
	uncommitted bool
	// visit must not keep the record. Its error is fatal.
	visit func(*record.Record) error
	// skip, if set, gets the offsets of each batch whose records are not visited.
	skip func(from, to int64)

	// These describe the batch that is being visited, or was visited last. batchEnd is the offset after it.
	inTransaction bool
	batchEpoch    int32
	batchEnd      int64

	begun, done bool
	// Retention has removed what was visited below start.
	start, next, end int64
	// acknowledged is the high watermark at the beginning of a scan of committed records.
	acknowledged int64
}

// unstable reports whether an open transaction has hidden the last records.
func (s *scan) unstable() bool { return s.done && s.next < s.acknowledged }

func (s *scan) step(ctx context.Context, l *leader) (p progress, err error) {
	before := s.next
	if l.Uncommitted = s.uncommitted; s.begun {
		err = s.fetch(ctx, l)
	} else {
		err = s.begin(ctx, l)
	}
	s.done = err == nil && s.next >= s.end
	return progress{advanced: s.next > before, done: s.done}, err
}

func (s *scan) begin(ctx context.Context, l *leader) (err error) {
	if !s.uncommitted {
		whole := *l
		whole.Uncommitted = true
		if s.acknowledged, err = whole.listOffset(ctx, admin.LatestTimestamp); err != nil {
			return err
		}
	}
	if s.end, err = l.listOffset(ctx, admin.LatestTimestamp); err != nil {
		return err
	}
	if s.start, err = l.listOffset(ctx, admin.EarliestTimestamp); err != nil {
		return err
	}
	if s.next > s.end {
		return fmt.Errorf("the log was truncated from offset %d to %d while it was read", s.next, s.end)
	}
	s.begun, s.next = true, max(s.next, s.start)
	return nil
}

func (l *leader) listOffset(ctx context.Context, timestamp int64) (int64, error) {
	req := admin.ListOffsetsRequest([]model.TopicPartition{{Topic: l.Topic, Partition: l.Partition}}, timestamp, !l.Uncommitted)
	resp, err := req.RequestWith(ctx, l.Client.Broker(int(l.Broker)))
	if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return 0, cmp.Or(err, errNoLeader)
	}
	p := &resp.Topics[0].Partitions[0]
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}

func (s *scan) fetch(ctx context.Context, l *leader) error {
	chunk, err := l.TryFetch(ctx, s.next)
	if err != nil {
		s.begun = !errors.Is(err, audit.ErrOutOfRange)
		return err
	}
	if chunk.Next <= s.next {
		return fmt.Errorf("the leader serves nothing at offset %d yet", s.next)
	}
	if hasGaps(chunk, s.next) { // keys.Q2: what is missing may have been superseded by any record so far
		s.end = max(s.end, chunk.LastStable)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for batch, err := range chunk.Entries {
		if err == nil && !batch.Aborted && !batch.IsControl() {
			err = s.visitBatch(batch.Batch)
		} else if err == nil && s.skip != nil {
			s.skip(batch.BaseOffset(), batch.NextOffset())
		}
		if err != nil {
			return fmt.Errorf("the batch at offset %d: %w", batch.BaseOffset(), err)
		}
	}
	s.next = chunk.Next
	return nil
}

func (s *scan) visitBatch(batch record.Batch) (err error) {
	var r record.Record // it escapes, so all records share it
	s.inTransaction, s.batchEpoch, s.batchEnd = batch.IsTransactional(), batch.LeaderEpoch(), batch.NextOffset()
	for r, err = range batch.Records(s.decoder) {
		if err != nil {
			return err
		}
		if r.Offset < s.next {
			continue
		}
		if err := s.visit(&r); err != nil {
			return fatal{err}
		}
	}
	return nil
}

func hasGaps(chunk *audit.Chunk, from int64) bool {
	records := int64(0)
	for _, b := range chunk.Batches {
		from, records = min(from, b.BaseOffset()), records+int64(b.Count())
	}
	return records < chunk.Next-from
}

// scanAll visits the committed records of all partitions, one at a time.
func (t *Topic) scanAll(ctx context.Context, visit func(partition int32, r *record.Record) error) (map[int32]*scan, Gaps, error) {
	return t.scanWith(ctx, Reader{Visit: visit})
}

func (t *Topic) scanWith(ctx context.Context, reader Reader) (map[int32]*scan, Gaps, error) {
	scans, shared := map[int32]*scan{}, &unpacker{decoder: t.newDecoder()}
	defer shared.decoder.Release()
	gaps, err := t.eachPartition(ctx, func(p int32) step {
		scans[p] = &scan{unpacker: shared, next: reader.From, uncommitted: reader.Uncommitted,
			visit: func(r *record.Record) error { return reader.Visit(p, r) }}
		if reader.Skip != nil {
			scans[p].skip = func(from, to int64) { reader.Skip(p, from, to) }
		}
		return scans[p].step
	})
	return scans, gaps, err
}
