package quorum

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"syscall"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// A running member has its whole log in memory. So it replaces damaged files by itself, before a restart can depend on them.

// Checked is the outcome of Check.
type Checked struct {
	// Bytes is how much was read.
	Bytes int64
	// Damage says what was wrong with the files, or is nil. Without an error from Check they have been replaced.
	Damage error
}

// Check reads the stored snapshot and log, and verifies every byte. If they are damaged or missing, it writes them anew from
// memory. It reads outside the loop, and may be called at any time while Run runs.
func (q *Quorum) Check(ctx context.Context) (c Checked, err error) {
	var snap position
	var segments []segment
	err = q.call(ctx, func() { snap, segments = q.loop.storage.snap, slices.Clone(q.loop.wal.segments) })
	if err != nil {
		return c, err
	}
	c.Bytes, err = q.verifyFiles(snap, segments)
	if !isDamage(err) { // mutant: no-metadata-rewrite
		return c, err
	}
	damage, replaced := err, make(chan error, 1)
	err = q.call(ctx, func() {
		if l := &q.loop; l.storage.snap != snap || l.wal.segments[0].number != segments[0].number {
			return // a snapshot has made the files that were read obsolete
		}
		c.Damage = damage
		q.noteDamage(damage)
		q.loop.awaitRewrite = append(q.loop.awaitRewrite, replaced)
	})
	if err != nil || c.Damage == nil {
		return c, err
	}
	select {
	case err = <-replaced:
	case <-ctx.Done():
		err = ctx.Err()
	}
	return c, err
}

// isDamage reports whether an error of reading shows that a file is wrong, missing or unreadable for good.
func isDamage(err error) bool {
	return errors.Is(err, ErrCorrupt) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO)
}

func (q *Quorum) verifyFiles(snap position, segments []segment) (bytes int64, err error) {
	if snap.index > 0 {
		b, err := readSnapshotFile(q.opts.FS, q.opts.Dir, snap)
		if bytes += int64(len(b)); err != nil {
			return bytes, err
		}
	}
	for _, s := range segments {
		path := (&wal{dir: q.opts.Dir}).path(s.number)
		b, err := vfs.ReadFile(q.opts.FS, path)
		if bytes += int64(len(b)); err != nil {
			return bytes, err
		}
		if err := verifySegment(b, s.bytes); err != nil {
			return bytes, fmt.Errorf("%s: %w", path, err)
		}
	}
	return bytes, nil
}

// verifySegment checks the first size bytes of a segment. More may have been appended since.
func verifySegment(b []byte, size int64) error {
	if int64(len(b)) < size {
		return fmt.Errorf("%d of %d bytes: %w", len(b), size, ErrCorrupt)
	}
	seq, payload, rest, err := cutFrame(b[:size], 0)
	if err != nil {
		return fmt.Errorf("head: %w: %w", err, ErrCorrupt)
	}
	h, err := decodeHead(payload)
	if err == nil {
		_, err = verifyFrames(rest, h.salt, seq+1)
	}
	return err
}

// verifyFrames checks that b consists of intact frames with consecutive numbers, and returns the last payload.
func verifyFrames(b []byte, salt uint32, first uint64) (last []byte, err error) {
	for want := first; len(b) > 0; want++ {
		var seq uint64
		if seq, last, b, err = cutFrame(b, salt); err != nil {
			return nil, fmt.Errorf("frame %d: %w: %w", want, err, ErrCorrupt)
		}
		if seq != want {
			return nil, fmt.Errorf("frame %d where %d belongs: %w", seq, want, ErrCorrupt)
		}
	}
	return last, nil
}

// readSnapshotFile returns the bytes of a snapshot, whose checksums it has verified.
func readSnapshotFile(fsys vfs.FS, dir string, p position) ([]byte, error) {
	path := snapshotPath(dir, p)
	b, err := vfs.ReadFile(fsys, path)
	if err != nil {
		return nil, err
	}
	last, err := verifyFrames(b, 0, 0)
	if r := (reader{b: last}); err == nil && frameKind(r.u8()) != frameSnapshotEnd {
		err = fmt.Errorf("its end is missing: %w", ErrCorrupt)
	}
	if err != nil {
		return b, fmt.Errorf("%s: %w", path, err)
	}
	return b, nil
}

// snapshotUnreadable runs in the loop when the snapshot could not be read for another node, which will ask again.
func (q *Quorum) snapshotUnreadable(err error) {
	if isDamage(err) {
		q.noteDamage(err)
		return
	}
	q.rare.Warn("the snapshot of the cluster metadata cannot be read for another node; trying again", zap.Error(err))
}

func (q *Quorum) noteDamage(err error) {
	q.rare.Error("a file of the metadata log is damaged; it is written anew from memory", zap.Error(err))
	q.loop.mustRewrite = true
}

// rewriteIfDamaged replaces all files by a snapshot and a segment with the entries after it. It holds up the loop, which is
// better than a log that would not survive a restart. A snapshot that is being written goes first.
func (q *Quorum) rewriteIfDamaged() error {
	l := &q.loop
	if !l.mustRewrite || l.snapshotting {
		return nil
	}
	l.mustRewrite = false
	if l.applied.index > 0 {
		size, err := writeSnapshot(q.opts.FS, q.opts.Dir, &snapshot{position: l.applied, conf: l.conf, image: q.Image()})
		if err != nil {
			q.rare.Error("the damaged metadata log cannot be replaced yet", zap.Error(err))
			q.answerRewrite(err)
			return nil
		}
		l.snapshotBytes, l.sinceSnapshot = size, 0
		l.storage.compact(l.applied, q.keepBytes())
	}
	err := l.wal.roll(&appended{hard: l.hard, entries: l.storage.entries[l.applied.index-l.storage.before.index:]})
	if err == nil {
		err = l.wal.removeBefore(math.MaxUint64)
	}
	if err == nil {
		err = removeSnapshotsBefore(q.opts.FS, q.opts.Dir, l.applied)
	}
	q.answerRewrite(err)
	return err
}

func (q *Quorum) answerRewrite(err error) {
	for _, waiter := range q.loop.awaitRewrite {
		waiter <- err
	}
	q.loop.awaitRewrite = nil
}
