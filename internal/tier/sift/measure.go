package sift

import (
	"context"
	"errors"
	"math"

	"github.com/kbroker/kbroker/internal/base/flex"
	"github.com/kbroker/kbroker/internal/storage/keysummary"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/protocol/record"
)

// skipBytes is the number of unwanted bytes of a summary that are cheaper to download than another request.
const skipBytes = 256 << 10

// errMayChange says that an object has to be read.
var errMayChange = errors.New("the object may change")

// measure finds the objects that change, and counts the tombstones and markers that stay.
func (s *sift) measure(ctx context.Context) (sources []source, err error) {
	c := s.start.Compaction
	s.tombstones, s.markers = tally{below: math.MaxInt64}, tally{below: math.MaxInt64}
	if !s.full {
		s.tombstones, s.markers = recount(c.Tombstones, s.Limits.TombstonesBelow), recount(c.Markers, s.Limits.MarkersBelow)
	}
	s.tombstones.sifts, s.markers.sifts = c.Sifts, c.Sifts
	for i := range s.start.Objects {
		o := &s.start.Objects[i]
		if o.Base >= s.end {
			break
		}
		src := source{Object: o, remains: o.DataBytes}
		purges := i == 0 && PurgedBelow(s.start) < s.start.LogStart
		if s.expired(src) || !s.full && !purges && !s.tombstones.covers(o) && !s.markers.covers(o) {
			continue
		}
		n, err := s.askSummary(ctx, o)
		if errors.Is(err, errMayChange) {
			n, err = s.readThrough(ctx, &src)
		}
		if err != nil && !s.expired(src) {
			return nil, err
		}
		s.tombstones.add(n.tombstones)
		s.markers.add(n.markers)
		s.dataEnd = max(s.dataEnd, n.dataEnd)
		src.temporary = len(n.tombstones)+len(n.markers) > 0
		s.done[src.ID] = !src.changed
		sources = append(sources, src)
	}
	return sources, nil
}

// askSummary returns the notes of an object that the sift leaves as it is, or errMayChange (sift.F7).
func (s *sift) askSummary(ctx context.Context, o *manifest.Object) (n notes, err error) {
	store, err := s.tier.Store()
	if err != nil || !s.start.MayHaveSummary(o) || o.Base < s.start.LogStart {
		return n, errMayChange
	}
	summary, err := bucket.OpenSummary(ctx, store, s.tier.ID(), o)
	if err != nil {
		return n, errMayChange
	}
	query := s.filter.Query()
	query.SkipBytes = skipBytes
	switch {
	case flex.Read(summary.Notes, n.layout) != nil, n.unsettled,
		n.tombstones.AnyBelow(s.Limits.TombstonesBelow), n.markers.AnyBelow(s.Limits.MarkersBelow),
		s.tombstones.splits(n.tombstones), s.markers.splits(n.markers),
		summary.Search(query, func(b keysummary.Block) bool { err = s.checkBlock(ctx, o, b); return err == nil }) != nil:
		err = errMayChange
	}
	s.bytes += summary.BytesRead
	if stopped := s.Throttle(ctx, int(summary.BytesRead)); stopped != nil {
		err = stopped
	}
	return n, err
}

// checkBlock returns errMayChange if a block has a key of the map, and not just its fingerprint.
func (s *sift) checkBlock(ctx context.Context, o *manifest.Object, block keysummary.Block) error {
	return s.readBetween(ctx, o, block.From, block.To, s.setAborted, func(b record.Batch) (bool, error) {
		_, changed, err := s.filter.Measure(b, nil)
		if changed && err == nil {
			err = errMayChange
		}
		return true, err
	})
}

// readThrough measures an object by its records. One that does not change gets a summary.
func (s *sift) readThrough(ctx context.Context, src *source) (notes, error) {
	d := &s.describer
	d.begin(src.WorthSummary() && src.Base >= s.start.LogStart)
	src.remains = 0
	unread := src.DataBytes
	err := s.read(ctx, src.Object, s.start.LogStart, s.setAborted, func(b record.Batch) (bool, error) {
		bytes, changed, err := s.filter.Measure(b, nil)
		if src.remains += bytes; changed {
			src.changed, d.summarizing = true, false
		}
		d.add(b)
		unread -= int64(len(b))
		return true, err
	})
	// The batches below the log start are not sifted, so a deleted value would stay in them.
	src.changed = src.changed || src.Base < s.start.LogStart && unread > 0
	if err == nil {
		err = d.finish(ctx, src.Object)
	}
	return d.notes, err
}
