package sift

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
	"github.com/kbroker/kbroker/internal/tier/rules"
	"github.com/kbroker/kbroker/protocol/record"
)

// DefaultObjectBytes is the largest size at which a new object is closed. Small objects cost little to rewrite for one dead
// record, and they are built in memory, so a sift also works on a full disk.
const DefaultObjectBytes = 64 << 20

// objectsPerTier is the number of objects that a sift aims at. Fewer would make each change more expensive.
const objectsPerTier = 32

// Tier is the tier of one partition on its leader. *tier.Partition is one.
type Tier interface {
	ID() model.PartitionID
	Store() (objectstore.Store, error)
	// Current returns the newest manifest that is loaded.
	Current() *manifest.Manifest
	ReportDamage(id manifest.ID, cause error)
	// NewID returns the name for a new object. It must end in a manifest, or be passed to Abandon.
	NewID(ctx context.Context, base int64) (manifest.ID, error)
	// Lineage returns that of a new object that begins at base, or nil.
	Lineage(base int64) *object.Lineage
	Put(ctx context.Context, id manifest.ID, body objectstore.Body) error
	Abandon(ids ...manifest.ID)
	// Swap lets change edit a copy of the newest manifest, perhaps more than once, and writes the result.
	Swap(ctx context.Context, change func(*manifest.Manifest) error) error
}

// Throttle is called with the bytes that were read or written, and may wait. An error ends the sift.
type Throttle func(ctx context.Context, n int) error

// Options describe one sift.
type Options struct {
	Config *config.Topic
	// UpTo is the offset up to which the tier is cleaned, at most its end. If nothing below it is dirty, the sift reads
	// only the objects from which it removes tombstones or markers, and one that may have values below the log start.
	UpTo int64
	// Limits are those of a coord.Decision for the same manifest.
	Limits coord.Limits
	Delays rules.Delays
	// MapBytes and LoadFactor bound the map of keys. If it becomes full, the sift ends below UpTo.
	MapBytes   int64
	LoadFactor float64
	// ObjectBytes is the size at which a new object is closed. If it is 0, it follows from the size of the tier.
	ObjectBytes int64
	Throttle    Throttle
}

// Result is what a sift has done, also if it has failed.
type Result struct {
	// BytesRead and BytesWritten count batches and key summaries. Freed is by how much the batches have shrunk.
	BytesRead, BytesWritten, Freed int64
}

// sift is one run.
type sift struct {
	Options
	reader
	// start is the manifest that it began with.
	start *manifest.Manifest
	// A compaction has filter, an erasure has strip, and a merge has neither.
	filter *cleaner.Filter
	strip  func(record.Batch) (record.Batch, error)
	// end is the offset up to which it cleans. full is false if it only removes tombstones and markers.
	end  int64
	full bool
	// done has the objects that need no more work (sift.F2).
	done                map[manifest.ID]bool
	tombstones, markers tally
	dataEnd             int64
	describer           describer
	// out holds the batches of the object that is being built.
	out    []byte
	result Result
}

// Run sifts the tier that m describes. manifest.ErrStale means that its objects have changed meanwhile. Nothing is lost
// then, and the caller may try again.
func Run(ctx context.Context, t Tier, m *manifest.Manifest, o Options) (Result, error) {
	o.ObjectBytes = cmp.Or(o.ObjectBytes, max(smallBytes, min(m.DataBytes()/objectsPerTier, int64(o.Config.SegmentBytes), DefaultObjectBytes)))
	s := newSift(t, m, o)
	defer func() {
		if s.filter != nil {
			s.filter.Close()
		}
	}()
	err := s.run(ctx)
	s.result.BytesRead = s.bytes
	return s.result, err
}

func newSift(t Tier, m *manifest.Manifest, o Options) *sift {
	o.ObjectBytes = cmp.Or(o.ObjectBytes, DefaultObjectBytes)
	s := &sift{Options: o, reader: reader{tier: t, throttle: o.Throttle}, start: m, done: map[manifest.ID]bool{}}
	s.describer.s = s
	return s
}

func (s *sift) run(ctx context.Context) error {
	if err := s.mapKeys(ctx); err != nil {
		return err
	}
	sources, err := s.measure(ctx)
	if err != nil {
		return err
	}
	for _, g := range groups(sources, s.ObjectBytes, s.Config) {
		if err := lists.UseRest(g, s.expired, func(rest []source) error { return s.rewrite(ctx, rest) }); err != nil {
			return err
		}
	}
	if err := s.Throttle(ctx, 0); err != nil { // the last swap stores the time, which the caller may no longer trust
		return err
	}
	return s.tier.Swap(ctx, s.finish)
}

// mapKeys finds the newest offset of each key in the dirty objects.
func (s *sift) mapKeys(ctx context.Context) error {
	m := s.start
	o := cleaner.FilterOptions{
		Config: s.Config, From: firstDirty(m), End: min(s.UpTo, m.End), MapBytes: s.MapBytes, LoadFactor: s.LoadFactor,
		Limits: s.Limits, OffHeap: true, DeletedBelow: m.LogStart,
	}
	var dirty []manifest.Object
	if s.full = o.End > o.From; s.full {
		dirty = m.From(o.From)
		dirty = dirty[:len(dirty)-len(m.From(o.End-1))+1]
	} else {
		o.From, o.End = m.Compaction.CleanUpTo, m.Compaction.CleanUpTo
	}
	for i := range dirty {
		o.Keys += dirty[i].Records
	}
	var err error
	if o.LastBatchEnd, err = s.lastBatchEnd(ctx); err != nil {
		return err
	}
	s.filter = cleaner.NewFilter(o)
	for i, more := 0, true; i < len(dirty) && more; i++ {
		err := s.read(ctx, &dirty[i], o.From, s.setAborted, func(b record.Batch) (_ bool, err error) {
			more, err = s.filter.Map(b)
			return more, err
		})
		if err != nil && !s.expired(source{Object: &dirty[i]}) {
			return err
		}
	}
	s.end = s.filter.EndMap()
	return nil
}

// lastBatchEnd returns the offset after the last batch of the tier. Without that batch, a consumer of an idle topic
// would never reach the end.
func (s *sift) lastBatchEnd(ctx context.Context) (int64, error) {
	for i, o := range slices.Backward(s.start.Objects) {
		if o.Empty() {
			continue
		}
		store, err := s.tier.Store()
		if err != nil {
			return 0, err
		}
		footer, err := bucket.ReadFooter(ctx, store, s.tier.ID(), &s.start.Objects[i])
		if err != nil {
			return 0, s.failed(&o, err)
		}
		return footer.Blocks[len(footer.Blocks)-1].End, nil
	}
	return 0, nil
}

// setAborted gives the filter the aborted transactions of one object. They hold only for that object's batches.
func (s *sift) setAborted(f *object.Footer, _ []byte) { s.filter.SetAborted(f.IndexEntries()) }

// expired reports whether retention or DeleteRecords has removed an object since the sift began. The sift goes on with
// the others, as a pass over a disk does (cleaner.C10).
func (s *sift) expired(src source) bool { return src.End <= s.tier.Current().LogStart }

// finish records the sift in the manifest.
func (s *sift) finish(m *manifest.Manifest) error {
	if m.Compaction.CleanUpTo != s.start.Compaction.CleanUpTo || m.End < s.end {
		return fmt.Errorf("%w: another compaction has finished first", manifest.ErrStale)
	}
	if s.full {
		for i := range m.Objects {
			if o := &m.Objects[i]; o.Base < s.end && !s.done[o.ID] { // sift.F2
				return fmt.Errorf("%w: %s was written during the compaction", manifest.ErrStale, o.ID)
			}
		}
		m.Compaction = m.Compaction.Sifted(s.end, s.Delays, time.Now())
		m.Compaction.DataEnd = s.dataEnd
	}
	m.Compaction.Tombstones, m.Compaction.Markers = s.tombstones.result(), s.markers.result()
	return nil
}
