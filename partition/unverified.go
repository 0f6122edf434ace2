package partition

import (
	"errors"
	"io/fs"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/seglog"
)

// maxUnverifiedRanges bounds the pieces that scattered reads can leave. Beyond it, some batches are verified twice.
const maxUnverifiedRanges = 256

// Unverified has the offsets that a recovery has skipped, and that nobody has verified since. It is safe for concurrent use, and nil has no
// offsets.
//
// Say that the recovery point was 0 and the durable point 8900, so that Open has not looked at 0 to 8899. A disk is most likely to lose synced
// writes in a crash, and some clients do not compare checksums. So Read returns those batches only after it has verified them once
// (partition.P17). The name of an empty file carries the offsets over further restarts.
type Unverified struct {
	p *Partition
	// bytesPerOffset is the average of the skipped segments at Open.
	bytesPerOffset float64

	// mu is a leaf lock, which is not held during I/O. The ranges are in order.
	mu     sync.Mutex
	ranges []offsetRange

	// saving guards file, the name that passes the offsets on to the next Open. It is empty if there is none.
	saving sync.Mutex
	file   string
}

// Unverified returns nil unless a recovery has left work for Unverified.VerifyNewest.
func (p *Partition) Unverified() *Unverified { return p.unverified.Load() }

// openUnverified joins what this Open has skipped with what earlier ones have left, according to the names in the log's folder.
func openUnverified(p *Partition, skipped offsetRange, names []string) {
	u := &Unverified{p: p}
	if skipped.from >= skipped.to {
		skipped = offsetRange{math.MaxInt64, 0}
	}
	for _, name := range names {
		if from, to, ok := seglog.ParseUnverified(name); ok {
			u.renameFile("") // A crash during a rename may have left two.
			skipped, u.file = offsetRange{min(skipped.from, from), max(skipped.to, to)}, name
		}
	}
	skipped = offsetRange{max(skipped.from, p.LocalStart()), min(skipped.to, p.LogEndOffset())}
	if skipped.from < skipped.to {
		u.ranges, u.bytesPerOffset = []offsetRange{skipped}, bytesPerOffset(p, skipped)
		p.unverified.Store(u)
	}
	u.save()
}

func bytesPerOffset(p *Partition, r offsetRange) float64 {
	segs, size, end := p.log.From(r.from), int64(0), p.LogEndOffset()
	for _, s := range segs {
		if s.Base() >= r.to {
			end = s.Base()
			break
		}
		size += s.Size()
	}
	return float64(max(1, size)) / float64(max(1, end-segs[0].Base()))
}

// Bytes estimates the size of the unverified batches without a read. It is 0 only if there are none.
func (u *Unverified) Bytes() int64 {
	if u == nil {
		return 0
	}
	u.dropDeleted()
	u.mu.Lock()
	defer u.mu.Unlock()
	var offsets int64
	for _, r := range u.ranges {
		offsets += r.to - r.from
	}
	return int64(math.Ceil(float64(offsets) * u.bytesPerOffset))
}

// VerifyNewest verifies about the last maxBytes of the unverified batches, past the page cache. Damage is recorded as a read would
// record it. The result is done once nothing is left.
func (u *Unverified) VerifyNewest(maxBytes int64) (res ScrubResult, err error) {
	if u == nil {
		return ScrubResult{Done: true}, nil
	}
	if err := u.p.Err(); err != nil {
		return res, err
	}
	u.dropDeleted()
	all := u.span()
	offsets := min(float64(all.to-all.from), math.Ceil(float64(maxBytes)/u.bytesPerOffset))
	// The limit has room for batches above the average size, so that a step usually leaves no rest.
	res.Bytes, err = u.verify(all.to-int64(offsets), 2*min(maxBytes, math.MaxInt32), true)
	u.save()
	res.Done = u.p.Unverified() == nil
	return res, err
}

// beforeRead verifies all unverified batches that a read can return. Damage becomes a hole before its offsets count as verified, so a
// concurrent read cannot miss both.
func (u *Unverified) beforeRead(r *ReadRequest) error {
	if u == nil || (r.MaxBytes <= 0 && !r.MinOneBatch) {
		return nil
	}
	_, err := u.verify(r.Offset, max(1, int64(r.MaxBytes)), false)
	return err
}

// verify reads the first maxBytes of the unverified batches from an offset on, up to the end of a batch.
func (u *Unverified) verify(offset, maxBytes int64, uncached bool) (bytes int64, _ error) {
	for bytes < maxBytes {
		want, ok := u.firstFrom(offset)
		if !ok {
			break
		}
		read := verifiedRead{want: want, maxBytes: maxBytes - bytes, discard: true, uncached: uncached}
		err := read.run(u.p)
		damage, damaged := errors.AsType[*DamageError](err)
		switch {
		case damaged: // A repair verifies what it puts there.
			read.next = damage.To
		case errors.Is(err, kerr.OffsetOutOfRange):
			u.dropDeleted()
			continue
		case err != nil:
			return bytes, err
		}
		u.remove(offsetRange{want.from, read.next})
		offset, bytes = max(offset, read.next), bytes+read.size
	}
	return bytes, nil
}

// firstFrom returns the first unverified offsets from an offset on.
func (u *Unverified) firstFrom(offset int64) (offsetRange, bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, r := range u.ranges {
		if r.to > offset {
			return offsetRange{max(r.from, offset), r.to}, true
		}
	}
	return offsetRange{}, false
}

// span returns the smallest range that has all unverified offsets.
func (u *Unverified) span() offsetRange {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.ranges) == 0 {
		return offsetRange{}
	}
	return offsetRange{u.ranges[0].from, u.ranges[len(u.ranges)-1].to}
}

// dropDeleted forgets the offsets that have left the disk.
func (u *Unverified) dropDeleted() {
	u.remove(offsetRange{0, u.p.LocalStart()})
	u.remove(offsetRange{u.p.LogEndOffset(), math.MaxInt64})
}

// remove takes offsets that are verified or gone.
func (u *Unverified) remove(done offsetRange) {
	if u == nil || done.from >= done.to {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for i, r := range u.ranges {
		switch {
		case done.from <= r.from:
			u.ranges[i].from = max(r.from, done.to)
		case done.to >= r.to:
			u.ranges[i].to = min(r.to, done.from)
		default:
			u.ranges[i].to = done.from
			u.ranges = slices.Insert(u.ranges, i+1, offsetRange{done.to, r.to})
			u.limitRangesLocked()
			return
		}
	}
	u.ranges = slices.DeleteFunc(u.ranges, func(r offsetRange) bool { return r.from >= r.to })
}

// limitRangesLocked joins the oldest ranges, so that VerifyNewest never loses its progress.
func (u *Unverified) limitRangesLocked() {
	if len(u.ranges) > maxUnverifiedRanges {
		u.ranges[1].from = u.ranges[0].from
		u.ranges = u.ranges[1:]
	}
}

// save makes the file agree with the ranges, and detaches them from the log once they are empty.
func (u *Unverified) save() {
	u.saving.Lock()
	defer u.saving.Unlock()
	if all := u.span(); all.from < all.to {
		u.renameFile(seglog.UnverifiedFile(all.from, all.to))
		return
	}
	u.renameFile("")
	u.p.unverified.Store(nil)
}

// renameFile removes the file if the name is empty. It needs no sync: until the next manifest has synced the folder, another recovery
// would skip the same offsets. A failure, as on a full disk, must not stop the log, and the next step tries again.
func (u *Unverified) renameFile(name string) {
	fsys, old, path := u.p.log.fs(), u.p.log.path(u.file), u.p.log.path(name)
	var err error
	switch {
	case name == u.file:
	case name == "":
		err = fsys.Remove(old)
	case u.file == "":
		err = vfs.WriteFile(fsys, path, nil)
	default:
		err = fsys.Rename(old, path)
	}
	if err == nil {
		u.file = name
	} else if errors.Is(err, fs.ErrNotExist) {
		u.file = ""
	}
}
