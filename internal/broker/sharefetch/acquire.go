package sharefetch

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/broker/aborts"
	"github.com/kbroker/kbroker/internal/broker/sharefetch/inflight"
	"github.com/kbroker/kbroker/internal/tier/reader"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
)

// maxHeaders bounds the batches that one acquisition looks at, because it holds the partition's lock.
const maxHeaders = 20_000

func (s *settings) read(offset int64, maxBytes int, minOneBatch bool) partition.ReadRequest {
	r := partition.ReadRequest{Offset: offset, MaxBytes: max(maxBytes, 0), MinOneBatch: minOneBatch, UpTo: partition.HighWatermark}
	if s.group.ReadCommitted {
		r.UpTo, r.WithAborted = partition.LastStable, true
	}
	return r
}

// readableBytes returns the size of the log from the first available record on, up to about limit.
func (p *sharePartition) readableBytes(s *settings, limit int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.window == nil {
		return 0
	}
	next, _ := p.window.Next(s.rules)
	read, err := p.log.Read(s.read(next, limit, true))
	if reader.NotYet(err) {
		return 0
	}
	if err != nil {
		return limit // acquire deals with it.
	}
	defer read.Release()
	return read.Len()
}

// acquire fills in a result. It reports whether the window has moved since prepare, if only over gaps. With minOneBatch the
// first batch is taken whatever its size. cold is set if the next records have not arrived from tiered storage. Nothing is
// acquired or archived then (sharefetch.H13).
func (p *sharePartition) acquire(s *settings, demand inflight.Demand, maxBytes int, minOneBatch bool, out *Result) (moved, cold bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	bounds, err := p.boundsLocked()
	from, ok := p.window.Next(s.rules)
	if err != nil || !ok || from >= s.end(bounds) {
		return true, false
	}
	a := p.window.Acquire(time.Now(), s.rules, demand)
	a.Skip(bounds.LogStart)
	out.Records, err = p.offer(a, s.read(max(from, bounds.LogStart), maxBytes, minOneBatch))
	out.Acquired = a.Finish()
	p.work.Wake()                              // The loop sets the timer of the locks and stores the gaps.
	if errors.Is(err, kerr.OffsetOutOfRange) { // The log start has just moved.
		return true, false
	}
	var damaged *partition.DamageError
	switch {
	case err == nil || out.Records != nil || errors.Is(err, reader.ErrPending):
	case errors.As(err, &damaged): // The log returns it only if no replica has the records.
		out.Err = err
	default:
		out.Err = fmt.Errorf("read at offset %d (%s): %w", from, err.Error(), kerr.KafkaStorageError)
	}
	next, _ := p.window.Next(s.rules)
	return next != from, reader.NotYet(err)
}

// offer passes the batches of one read to an acquisition. It returns those from the first to the last acquired one (sharefetch.H11), also
// beside an error.
func (p *sharePartition) offer(a *inflight.Acquisition, req partition.ReadRequest) (*segment.Slice, error) {
	read, err := p.log.Read(req)
	switch {
	case err != nil || read.Len() == 0 && !req.MinOneBatch:
		return nil, err
	case read.Len() == 0:
		return nil, p.skipGap(a, req.Offset, read.End(req.UpTo))
	}
	aborted, seen := aborts.NewFilter(read.Aborted), 0
	var begin, end int64
	err = read.Records.Headers(func(f segment.Found) bool {
		if h := &f.Header; aborted.Covers(h) || h.IsControl() || h.Count == 0 {
			a.Skip(h.LastOffset() + 1)
		} else if a.Offer(h.BaseOffset, h.LastOffset()) {
			if end == 0 {
				begin = f.Pos
			}
			end = f.End()
		}
		seen++
		return a.WantsMore() && seen < maxHeaders
	})
	if end == 0 {
		read.Release()
		return nil, err
	}
	read.Records.Narrow(begin, end)
	p.log.CountSent(read.Len())
	return read.Records, err
}

// skipGap archives the offsets up to the next batch, when compaction has left none between an offset and the readable end.
func (p *sharePartition) skipGap(a *inflight.Acquisition, offset, end int64) error {
	read, err := p.log.Read(partition.ReadRequest{Offset: offset, MinOneBatch: true, UpTo: partition.LogEnd})
	if err != nil {
		return err
	}
	defer read.Release()
	if err = read.Records.Headers(func(f segment.Found) bool {
		end = min(end, f.Header.BaseOffset)
		return false
	}); err == nil {
		a.Skip(end)
	}
	return err
}
