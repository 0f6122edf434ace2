package rebuild

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/tier/bucket"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/object"
)

// parallelReads is how many footers are downloaded at a time.
const parallelReads = 16

// tailBytes are the sizes of the downloads in which a footer is looked for. The last has room for millions of producers.
var tailBytes = []int64{64 << 10, 4 << 20, 256 << 20}

// Remains is what the store has of a partition.
type Remains struct {
	// Stored lacks the objects if Damage is set. It is manifest.Absent if not even the owner can be read.
	Stored  bucket.Stored
	Damage  error
	Listing Listing
	// Summarized are the objects whose key summaries are listed.
	Summarized []manifest.ID
	// hasStart is set if the copy of the log start is listed.
	hasStart bool
	store    objectstore.Store
}

// List returns the remains of a partition without its manifest.
func List(ctx context.Context, s objectstore.Store, p model.PartitionID) (*Remains, error) {
	r, prefix := &Remains{Listing: Listing{}, store: s}, manifest.Prefix(p)
	err := objectstore.Walk(ctx, s, objectstore.Query{Prefix: prefix}, func(page objectstore.Page) error {
		for _, o := range page.Objects {
			if id, ok := manifest.ParseID(strings.TrimPrefix(o.Key, prefix)); ok {
				r.Listing[id] = o.Size
			} else if id, ok := manifest.ParseSummaryName(strings.TrimPrefix(o.Key, prefix)); ok {
				r.Summarized = append(r.Summarized, id)
			}
			r.hasStart = r.hasStart || o.Key == manifest.StartKey(p)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", prefix, err)
	}
	return r, nil
}

// Survey lists a partition and reads its manifest. In that order, a leader that still writes does not make the manifest look outdated.
func Survey(ctx context.Context, s objectstore.Store, p model.PartitionID) (*Remains, error) {
	r, err := List(ctx, s, p)
	if err != nil {
		return nil, err
	}
	if r.Stored, err = bucket.Load(ctx, s, p, nil); errors.Is(err, manifest.ErrInvalid) || errors.Is(err, objectstore.ErrNotFound) {
		r.Damage = err
		return r, r.readRoot(ctx, p)
	}
	if err != nil {
		return nil, err
	}
	if !r.Stored.Exists() && (len(r.Listing) > 0 || r.hasStart) {
		r.Damage = fmt.Errorf("%s is missing", manifest.Key(p))
	}
	if slices.ContainsFunc(r.Stored.Objects, func(o manifest.Object) bool { return !r.Listing.Has(&o) }) { // They may be newer than the listing.
		again, err := List(ctx, s, p)
		if err != nil {
			return nil, err
		}
		for _, o := range r.Stored.Objects {
			if again.Listing.Has(&o) {
				r.Listing[o.ID] = o.Size()
			}
		}
	}
	return r, nil
}

// CheckCurrent returns a manifest.ErrInvalid if an object shows a later manifest than m, which was read after the listing.
func (l Listing) CheckCurrent(ctx context.Context, s objectstore.Store, m *manifest.Manifest) error {
	return l.visitLater(ctx, s, m, func(f *Found) error {
		if f.follows(m) {
			return fmt.Errorf("%w: %s is older than the object %s", manifest.ErrInvalid, manifest.Key(m.Partition), f.ID)
		}
		return nil
	})
}

// Reach returns the highest end of the objects that may have been written after m, or 0.
func (l Listing) Reach(ctx context.Context, s objectstore.Store, m *manifest.Manifest) (end int64, err error) {
	err = l.visitLater(ctx, s, m, func(f *Found) error {
		end = max(end, f.End)
		return nil
	})
	return end, err
}

// LastEnd returns the end of the tier according to the object that was written last, or 0 if that is damaged.
func (l Listing) LastEnd(ctx context.Context, s objectstore.Store, p model.PartitionID) (int64, error) {
	var last manifest.ID
	for id := range l {
		if !id.Page && id.Serial() > last.Serial() {
			last = id
		}
	}
	switch f, err := Identify(ctx, s, p, last, l[last]); {
	case bucket.Damaged(err):
		return 0, nil
	case f.Lineage != nil:
		return max(f.End, f.Lineage.End), err
	default:
		return f.End, err
	}
}

// visitLater visits the objects with an intact footer that m does not name, and that have its claim or a later one.
func (l Listing) visitLater(ctx context.Context, s objectstore.Store, m *manifest.Manifest, visit func(*Found) error) error {
	named := m.Names()
	for _, id := range lists.SortedFunc(maps.Keys(l), manifest.ID.Compare) {
		if id.Page || id.Claim < m.Claim.Number || named[id] {
			continue
		}
		f, err := Identify(ctx, s, m.Partition, id, l[id])
		if err == nil {
			err = visit(&f)
		}
		if err != nil && !bucket.Damaged(err) {
			return err
		}
	}
	return nil
}

// follows reports whether an object of m's claim or a later one was written under a later manifest. Its base says little:
// compaction may have merged the later uploads into an object that begins below the end, and the log start may have passed the end.
func (f *Found) follows(m *manifest.Manifest) bool {
	switch {
	case f.Claim > m.Claim.Number:
		return true
	case f.Lineage != nil:
		return f.Lineage.End > m.End
	}
	return f.Base > m.End
}

// Check returns a manifest.ErrInvalid if the stored manifest is lost, damaged or older than an object.
func (r *Remains) Check(ctx context.Context) error {
	if r.Damage != nil {
		return fmt.Errorf("%w: %w", manifest.ErrInvalid, r.Damage)
	}
	return r.Listing.CheckCurrent(ctx, r.store, r.Stored.Manifest)
}

// Continued reports whether an upload follows the end of the stored manifest. A crash leaves that, and so does the loss of one write.
func (r *Remains) Continued() bool {
	for id := range r.Listing {
		if id.Claim == r.Stored.Claim.Number && id.Base >= r.Stored.End {
			return true
		}
	}
	return false
}

// readRoot keeps the owner, the claim and the bounds of a manifest that has lost only pages.
func (r *Remains) readRoot(ctx context.Context, p model.PartitionID) error {
	content, version, err := objectstore.ReadAll(ctx, r.store, manifest.Key(p), manifest.MaxBytes)
	if err != nil {
		return fmt.Errorf("read %s: %w", manifest.Key(p), err)
	}
	r.Stored = bucket.Stored{Manifest: manifest.Absent(p), Version: version}
	if root, err := manifest.ParseRoot(content); err == nil && root.Partition == p {
		r.Stored.Manifest = withoutObjects(root)
	}
	return nil
}

func withoutObjects(m *manifest.Manifest) *manifest.Manifest {
	bare := *m
	bare.Objects, bare.Pages, bare.Doomed = nil, nil, nil
	return &bare
}

// Identify reads the footer of an object that no manifest describes. Its error may be one for which bucket.Damaged is true.
func Identify(ctx context.Context, s objectstore.Store, p model.PartitionID, id manifest.ID, size int64) (f Found, err error) {
	if size == 0 {
		return f, fmt.Errorf("%w: %s is empty", object.ErrDamaged, id)
	}
	for _, n := range tailBytes { // A small object is read three times, so one garbled download does not condemn it.
		tail := make([]byte, min(n, size))
		if err := objectstore.ReadAt(ctx, s, id.Key(p), tail, size-int64(len(tail))); err != nil {
			return f, fmt.Errorf("read the footer of %s: %w", id.Key(p), err)
		}
		var footer *object.Footer
		if f.Object, footer, err = object.Identify(p, id, size, tail); err == nil {
			f.Epochs, f.Lineage = footer.Epochs, footer.Lineage
			if n := len(footer.Blocks); n > 0 {
				f.LastOffset = footer.Blocks[n-1].End - 1
			}
			if now := time.Now().UnixMilli(); f.Written < 0 || f.Written > now {
				f.Written = now
			}
			break
		}
	}
	return f, err
}

// Rebuild completes in from the store and rebuilds the manifest. Objects that fits refuses are left out. It may be nil.
func (r *Remains) Rebuild(ctx context.Context, in Input, fits func(*Found) bool) (Result, error) {
	in.Listing, in.Now = r.Listing, time.Now().UnixMilli()
	if r.hasStart {
		start, err := bucket.LoadStart(ctx, r.store, in.Base.Partition)
		if err != nil {
			return Result{}, err
		}
		in.LogStart = max(in.LogStart, start)
	}
	result, _, err := r.attempt(ctx, in, fits)
	if err != nil || len(result.Holes) == 0 || len(in.Base.Objects) == 0 || len(result.Doomed)+len(result.Unexplained) == 0 {
		return result, err
	}
	// In a copy of a live bucket the manifest may be newer than the objects. What it has replaced can serve instead, if the
	// lineages would show that a tombstone has left since.
	base := in.Base
	in.Base = withoutObjects(base)
	earlier, vouched, err := r.attempt(ctx, in, fits)
	if err != nil || earlier.missing() >= result.missing() || !vouched && base.Compaction.CleanUpTo > 0 {
		return result, err
	}
	return earlier, nil
}

// attempt also reports whether all adopted objects have a lineage.
func (r *Remains) attempt(ctx context.Context, in Input, fits func(*Found) bool) (result Result, vouched bool, err error) {
	if in.Found, err = r.identifyAll(ctx, in.Base); err != nil {
		return result, false, err
	}
	if fits != nil {
		in.Found = slices.DeleteFunc(in.Found, func(f Found) bool { return !fits(&f) })
	}
	for verified := map[manifest.ID]bool{}; ; {
		result = Rebuild(in)
		damaged, err := r.verifyReplacements(ctx, in, &result, verified)
		if err != nil {
			return result, false, err
		}
		if len(damaged) == 0 {
			break
		}
		for i := range in.Found {
			in.Found[i].Damaged = in.Found[i].Damaged || damaged[in.Found[i].ID]
		}
	}
	return result, !slices.ContainsFunc(in.Found, func(f Found) bool {
		_, live := result.Find(f.ID)
		return live && f.Lineage == nil
	}), nil
}

// identifyAll reads the footers of the objects that base does not name. Of the lists of clean objects it keeps only the newest.
func (r *Remains) identifyAll(ctx context.Context, base *manifest.Manifest) (found []Found, err error) {
	named := base.Names()
	if slices.ContainsFunc(base.Objects, func(o manifest.Object) bool { return o.IsPlaceholder() }) {
		for _, o := range base.Objects { // Only their lineages can tell whether an object that fits the hole had been replaced.
			delete(named, o.ID)
		}
	}
	ids := slices.DeleteFunc(lists.SortedFunc(maps.Keys(r.Listing), manifest.ID.Compare), func(id manifest.ID) bool { return id.Page || named[id] })
	var mu sync.Mutex
	witness := &object.Lineage{}
	read := func(ids []manifest.ID) error {
		for _, id := range ids {
			f, err := Identify(ctx, r.store, base.Partition, id, r.Listing[id])
			if bucket.Damaged(err) {
				continue
			}
			if err != nil {
				return err
			}
			mu.Lock()
			if older := f.Lineage; older != nil && len(older.Clean) > 0 {
				if compareLineages(older, witness) > 0 {
					older, witness = witness, older
				}
				older.Clean = nil
			}
			found = append(found, f)
			mu.Unlock()
		}
		return nil
	}
	if len(ids) <= parallelReads {
		err = read(ids)
		return found, err
	}
	var group errgroup.Group
	for part := range slices.Chunk(ids, len(ids)/parallelReads+1) {
		group.Go(func() error { return read(part) })
	}
	err = group.Wait()
	return found, err
}

// verifyReplacements downloads the adopted objects that take the place of others. Their writer may have abandoned them because
// they arrived damaged.
func (r *Remains) verifyReplacements(ctx context.Context, in Input, result *Result, verified map[manifest.ID]bool) (map[manifest.ID]bool, error) {
	damaged := map[manifest.ID]bool{}
	for _, loser := range gather(in).candidates(in) {
		for _, o := range result.From(loser.Base) {
			if o.Base >= loser.End || o.ID == loser.ID {
				break
			}
			if _, known := in.Base.Find(o.ID); known || verified[o.ID] || !r.Listing.Has(&o) {
				continue
			}
			verified[o.ID] = true
			switch err := Confirm(func() error { return bucket.Verify(ctx, r.store, result.Partition, &o) }); {
			case bucket.Damaged(err):
				damaged[o.ID] = true
			case err != nil:
				return nil, err
			}
		}
	}
	return damaged, nil
}

// Confirm repeats a read that finds damage, because a download may have been garbled on its way.
func Confirm(read func() error) (err error) {
	for range 3 {
		if err = read(); !bucket.Damaged(err) {
			break
		}
	}
	return err
}
