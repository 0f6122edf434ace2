package broker

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"weak"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/lookup"
	"github.com/kbroker/kbroker/internal/broker/replica"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/storage/keysummary"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/segment"
)

// lookupLog implements lookup.Log.
type lookupLog struct{ LeaderLog }

// LookupLog returns a partition that this broker leads, once it serves all that earlier leaders have acknowledged.
func (b *Broker) LookupLog(id model.PartitionID, leaderEpoch int32) (lookup.Log, error) {
	l, err := b.LeaderLog(id.Topic, id.Partition)
	if err != nil {
		return nil, err
	}
	if !l.r.HighWatermarkReachedEpoch() {
		return nil, fmt.Errorf("the new leader is waiting for its followers: %w", kerr.OffsetNotAvailable)
	}
	return lookupLog{l}, replica.CheckEpoch(leaderEpoch, l.epoch)
}

// Read does not let the gap before a transaction that runs into damage pass for the end of the log.
func (l lookupLog) Read(req partition.ReadRequest) (partition.ReadResult, error) {
	res, err := l.LeaderLog.Read(req)
	if err == nil && res.Len() == 0 {
		err = l.damageAbove(req.Offset, l.r.Log().Damage())
	}
	return res, err
}

func (l lookupLog) Verify(offset int64) error {
	found, err := l.r.Log().Check(offset, offset+1)
	if err != nil {
		return l.r.diskReadError(err)
	}
	return l.damageAbove(offset, found)
}

func (l lookupLog) damageAbove(offset int64, list []partition.Damage) error {
	for _, d := range list {
		if d.To > offset {
			return l.r.damage.ReadError(&partition.DamageError{Damage: d})
		}
	}
	return nil
}

func (l lookupLog) Doubt() error {
	if t := l.r.tier.Partition(); t != nil {
		return t.MayBeAhead()
	}
	return nil
}

func (l lookupLog) Sealed() int64 {
	segments := l.r.Log().Segments()
	mark, _ := l.r.Log().TierMark()
	return max(segments[len(segments)-1].Base(), mark.End)
}

// segmentID does not keep a replaced segment in memory.
type segmentID struct {
	segment    weak.Pointer[segment.Segment]
	generation uint64
	holes      int
}

// erasedExtentID changes with each erasure, which hides records long before it replaces their file.
type erasedExtentID struct {
	stored  any
	request model.UUID
}

// ExtentAt lets only a read tell what an extent with erased records has.
func (l lookupLog) ExtentAt(offset int64) (lookup.Extent, error) {
	x, err := l.storedExtentAt(offset)
	if list := (consumerView{l.r}).list(); err == nil && list.Touches(x.From, x.To-1) {
		x.ID, x.Plain, x.WithSummary = erasedExtentID{x.ID, list.LastRequest()}, false, nil
	}
	return x, err
}

func (l lookupLog) storedExtentAt(offset int64) (lookup.Extent, error) {
	log := l.r.Log()
	generation, end, segments := log.Generation(), log.LogEndOffset(), log.Segments()
	next := sort.Search(len(segments), func(i int) bool { return segments[i].Base() > offset })
	if next == 0 || offset < l.r.tier.DiskFrom() {
		return l.objectAt(offset)
	}
	if next < len(segments) {
		end = segments[next].Base()
	}
	s := segments[next-1]
	id := segmentID{weak.Make(s), generation, len(s.Holes())}
	x := lookup.Extent{ID: id, From: s.Base(), To: end, Bytes: s.Size(), Records: end - s.Base()}
	x.Plain = id.holes == 0 && x.From >= log.GapsBelow() && !mayHaveMarkers(l.r.b.Image(), l.r.Name.Topic)
	if id.holes == 0 && next < len(segments) { // a hole may stand for a lost segment, of which the summary says nothing
		x.WithSummary = func(_ context.Context, use func(*keysummary.Summary) error) error {
			f, err := keysummary.OpenSegment(s)
			if err != nil {
				return err
			}
			return errors.Join(use(f.Summary), f.Close())
		}
	}
	return x, nil
}

func (l lookupLog) objectAt(offset int64) (lookup.Extent, error) {
	gone := func() (lookup.Extent, error) {
		return lookup.Extent{}, fmt.Errorf("offset %d has just been deleted: %w", offset, kerr.OffsetOutOfRange)
	}
	src, isTiered := l.r.tier.Source()
	switch {
	case offset < l.r.Log().LogStartOffset():
		return gone()
	case !isTiered:
		return lookup.Extent{}, l.r.tier.Missing()
	}
	m, err := l.r.b.tiered.Reader.Manifest(src, offset+1)
	if err != nil {
		return lookup.Extent{}, err
	}
	objects := m.From(offset)
	if len(objects) == 0 || objects[0].Base > offset {
		return gone()
	}
	o := objects[0]
	x := lookup.Extent{ID: o.ID, From: o.Base, To: o.End, Bytes: o.DataBytes, Records: o.Records, Remote: true}
	// The first batch of the first object may begin below it.
	x.Plain = o.Flags&(manifest.HasMarkers|manifest.HasTransactions) == 0 && o.Records <= o.End-o.Base
	if o.IsPlaceholder() {
		x.Plain, x.Records = false, o.End-o.Base
	}
	if m.MayHaveSummary(&o) {
		x.WithSummary = func(ctx context.Context, use func(*keysummary.Summary) error) error {
			s, err := bucket.OpenSummary(ctx, l.r.b.o.TierStore, m.Partition, &o)
			if err != nil {
				return err
			}
			return use(s.Summary)
		}
	}
	return x, nil
}

// mayHaveMarkers is false if the cluster has never had a transaction, and neither a mirror nor a restore from tiered storage
// can have brought those of another cluster into the topic.
func mayHaveMarkers(img *metadata.Image, topic string) bool {
	t := img.Topic(topic)
	return img.Topic(model.TransactionStateTopic) != nil || t == nil || t.Mirror != nil || t.EverTiered
}
