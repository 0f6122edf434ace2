package partition

import (
	"sync"
	"sync/atomic"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
	"github.com/kbroker/kbroker/protocol/record"
)

// localLog owns the segments on this disk, and the offsets that bound reads. All other owners stand on it. It takes no lock.
type localLog struct {
	// Log lists the segments, and changes several of them atomically. It does not know what the batches mean.
	*seglog.Log
	tp     model.TopicPartition
	folder segment.Folder
	handle *vfs.Revocable

	cfg       atomic.Pointer[config.Topic]
	published atomic.Pointer[bounds]
	failure   atomic.Pointer[error]
	// mark is nil unless a part of the log is in tiered storage.
	mark  atomic.Pointer[seglog.TierMark]
	edits atomic.Uint32
	dirty bool
}

// bounds is all that a reader needs to know about the ends of the log. It is immutable, and replaced as a whole (partition.P1). With
// separate variables, a reader could combine the high watermark 200 from before a truncation with the log end 120 from after it.
type bounds struct {
	Offsets
	// activeBase and endPos are the base offset and the size of the active segment at LogEnd. Later bytes may be half written.
	// endPos is negative during a truncation, which makes readers wait.
	activeBase, endPos int64
}

// bound returns the offset below which a reader may read.
func (b *bounds) bound(k Isolation) int64 {
	switch k {
	case LogEnd:
		return b.LogEnd
	case HighWatermark:
		return b.HighWatermark
	default:
		return b.LastStable
	}
}

func (l *localLog) init(o *Options, owner segment.Owner) {
	l.tp, l.handle = o.TP, vfs.NewRevocable(o.FS)
	l.folder = segment.Folder{FS: l.handle, Dir: o.Dir, Cache: o.Files, Tails: o.Tails, Owner: owner}
	l.cfg.Store(o.Config)
}

// openSegments completes an interrupted change of the segments, lists them, and returns the names of all other files. An empty folder
// gets a segment at the offset ifEmpty. From now on, segments are renamed only under the given lock.
func (l *localLog) openSegments(ifEmpty int64, names sync.Locker) (otherFiles []string, err error) {
	l.Log, otherFiles, err = seglog.Open(&l.folder, ifEmpty, names)
	return otherFiles, err
}

// release closes the files of the segments, as soon as no reader uses them.
func (l *localLog) release() {
	if l.Log != nil {
		l.Retire()
	}
}

func (l *localLog) name() model.TopicPartition               { return l.tp }
func (l *localLog) config() *config.Topic                    { return l.cfg.Load() }
func (l *localLog) swapConfig(c *config.Topic) *config.Topic { return l.cfg.Swap(c) }

// bounds is nil while Open is listing the segments.
func (l *localLog) bounds() *bounds      { return l.published.Load() }
func (l *localLog) start() int64         { return l.bounds().LogStart }
func (l *localLog) highWatermark() int64 { return l.bounds().HighWatermark }
func (l *localLog) end() int64           { return l.bounds().LogEnd }

// firstBase may lie below the log start, because only whole segments are deleted.
func (l *localLog) firstBase() int64 { return l.Segments()[0].Base() }

// publishLocked shows readers a changed copy of the bounds.
func (l *localLog) publishLocked(change func(*bounds)) {
	b := *l.bounds()
	change(&b)
	l.published.Store(&b)
}

func (l *localLog) resetBoundsLocked(b *bounds) { l.published.Store(b) }

// undoRollLocked removes a new segment whose first write has failed. The caller also holds changing.
func (l *localLog) undoRollLocked() error {
	if err := l.DropProvisional(len(l.Segments()) - 1); err != nil {
		return err
	}
	s := l.Active()
	l.publishLocked(func(b *bounds) { b.activeBase, b.endPos = s.Base(), s.Size() })
	return nil
}

// noteEdit counts a change after which a conclusion about the batches may be wrong. That is every change other than an append without a
// gap, and a deletion at the start. Caches and scrubs compare editCount to notice one.
func (l *localLog) noteEdit()         { l.edits.Add(1) }
func (l *localLog) editCount() uint32 { return l.edits.Load() }

// markDirtyLocked says that Close has something to save. A log that nobody has touched since Open closes without a sync.
func (l *localLog) markDirtyLocked()    { l.dirty = true }
func (l *localLog) isDirtyLocked() bool { return l.dirty }

// firstBatchFrom returns the header of the first good batch that ends at or after an offset.
func (l *localLog) firstBatchFrom(offset int64) (h record.Header, ok bool, err error) {
	for _, s := range l.From(offset) {
		if found, ok, err := s.Find(offset); ok || err != nil {
			return found.Header, ok, err
		}
	}
	return h, false, nil
}

// nextBase returns the base offset of the segment after the one that holds offset. ok is false if there is none.
func (l *localLog) nextBase(offset int64) (base int64, ok bool) {
	if segs := l.From(offset); len(segs) > 1 {
		return segs[1].Base(), true
	}
	return 0, false
}

// offsetRange has the offsets from from up to, but not including, to.
type offsetRange struct{ from, to int64 }
