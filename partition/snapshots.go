package partition

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
)

const (
	snapshotSuffix = ".snapshot"
	// newestSnapshots is how many snapshots are kept even if they are not at a segment base. Clean stops write those.
	newestSnapshots = 2
)

// snapshotFiles owns the snapshots of the producers. There is one at the base of each segment, and one from each of the last clean stops.
// They spare a replay, and they outlive the batches: after retention has deleted offsets 0 to 99, only the snapshot at 100 can recognize a
// retry of batch 99.
//
// If the snapshot at 200 fails its checksum, Open removes it and replays from the one at 100, or else from the first segment
// (producerState.loadNewest). With wrong producers, or none, it would append retries twice and let consumers read open transactions.
//
// The lock guards only the list, and is never held across I/O.
type snapshotFiles struct {
	log     *localLog
	mu      sync.Mutex
	offsets []int64 // ascending
	// synced is the offset of a snapshot that is known to be durable, or 0. removals counts those that have left the list.
	synced, removals int64
}

func (f *snapshotFiles) init(log *localLog) { f.log = log }

func (f *snapshotFiles) path(offset int64) string {
	return f.log.path(segment.FileName(offset, snapshotSuffix))
}

// find lists the snapshots among the files of the folder.
func (f *snapshotFiles) find(files []string) {
	for _, file := range files {
		name, isSnapshot := strings.CutSuffix(file, snapshotSuffix)
		if offset, err := strconv.ParseInt(name, 10, 64); isSnapshot && err == nil {
			f.setListed(offset, true)
		}
	}
}

func (f *snapshotFiles) setListed(offset int64, listed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if i, found := slices.BinarySearch(f.offsets, offset); listed && !found {
		f.offsets = slices.Insert(f.offsets, i, offset)
	} else if found && !listed {
		f.offsets = slices.Delete(f.offsets, i, i+1)
		f.removals++
		if offset == f.synced {
			f.synced = 0
		}
	}
}

// between returns the offsets of the snapshots from first to last, both inclusive.
func (f *snapshotFiles) between(first, last int64) (offsets []int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, _ := slices.BinarySearch(f.offsets, first); i < len(f.offsets) && f.offsets[i] <= last; i++ {
		offsets = append(offsets, f.offsets[i])
	}
	return offsets
}

// load reads a snapshot. One that is missing or damaged is not usable, and no error.
func (f *snapshotFiles) load(offset int64, into *producer.State, nowMs, expirationMs int64) (usable bool, err error) {
	b, err := vfs.ReadFile(f.log.fs(), f.path(offset))
	if err == nil {
		err = into.Load(b, nowMs, expirationMs)
	}
	if unlessMissing(err) != nil && !errors.Is(err, producer.ErrCorrupt) {
		return false, fmt.Errorf("%s: %w", f.path(offset), err)
	}
	return err == nil, nil
}

// at returns the producers of the snapshot at an offset, none of them expired, or nil if there is no usable one.
func (f *snapshotFiles) at(offset int64) (*producer.State, error) {
	state := &producer.State{}
	if usable, err := f.load(offset, state, 0, math.MaxInt64); !usable {
		return nil, err
	}
	return state, nil
}

// take saves the producers at the log end, before a roll or a clean stop. An empty log needs no snapshot. The file is not synced:
// after a power failure Open detects the damage by its checksum and replays from the previous snapshot.
func (f *snapshotFiles) take(producers *producer.State) error {
	end := f.log.end()
	if end == 0 || len(f.between(end, end)) > 0 {
		return nil
	}
	if err := vfs.WriteFile(f.log.fs(), f.path(end), producers.AppendSnapshot(nil)); err != nil {
		return err
	}
	f.setListed(end, true)
	f.prune(1) // Only one can have become obsolete.
	return nil
}

// store durably writes a snapshot.
func (f *snapshotFiles) store(offset int64, data []byte) error {
	err := vfs.WriteFileAtomic(f.log.fs(), f.path(offset), data)
	if err == nil {
		f.setListed(offset, true)
	}
	return err
}

// unsynced returns the offsets of the snapshots from an offset on that may not be durable, and the number of removals before that.
func (f *snapshotFiles) unsynced(from int64) (offsets []int64, removals int64) {
	f.mu.Lock()
	if from > 0 && from == f.synced { // The last flush has ended at a roll.
		from++
	}
	removals = f.removals
	f.mu.Unlock()
	return f.between(from, math.MaxInt64), removals
}

// prepareSync lets the snapshots share a commit of the file system with the segments, which are synced first.
func (f *snapshotFiles) prepareSync(from int64) error {
	offsets, _ := f.unsynced(from)
	for _, o := range offsets {
		if err := f.log.prepareSync(f.path(o)); err != nil {
			return err
		}
	}
	return nil
}

// sync makes the snapshots from an offset on durable, which spares the next start the replay.
func (f *snapshotFiles) sync(from int64) error {
	offsets, removals := f.unsynced(from)
	if len(offsets) == 0 {
		return nil
	}
	for _, o := range offsets {
		if err := unlessMissing(vfs.SyncFile(f.log.fs(), f.path(o))); err != nil { // It may be gone by now.
			return fmt.Errorf("%w: %w", segment.ErrSync, err)
		}
	}
	if err := f.log.syncFolder(); err != nil {
		return err
	}
	f.markSynced(offsets, removals)
	return nil
}

// markSynced takes a result of unsynced, once those snapshots are durable.
func (f *snapshotFiles) markSynced(offsets []int64, removals int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(offsets) > 0 && f.removals == removals { // Otherwise a truncation may have given the offset to another snapshot.
		f.synced = offsets[len(offsets)-1]
	}
}

// prune looks at the n snapshots before the newest, and removes those that are not at a segment base. Recovery never starts from them.
func (f *snapshotFiles) prune(n int) {
	f.mu.Lock()
	end := max(0, len(f.offsets)-newestSnapshots)
	candidates := slices.Clone(f.offsets[max(0, end-n):end])
	f.mu.Unlock()
	for _, o := range candidates {
		if f.log.From(o)[0].Base() != o {
			_ = f.remove(o) // It stays listed, and is tried again.
		}
	}
}

// dropAbove durably removes the snapshots above an offset. Say that the log is cut at 120, and grows beyond 150 again with other records.
// After a crash, the old snapshot at 150 would answer the retry of a truncated batch as a duplicate, and that batch would never be written.
func (f *snapshotFiles) dropAbove(offset int64) error {
	stale := f.between(offset+1, math.MaxInt64)
	if len(stale) == 0 {
		return nil
	}
	for _, o := range slices.Backward(stale) {
		if err := f.remove(o); err != nil {
			return err
		}
	}
	return f.log.fs().SyncDir(f.log.dir())
}

// remove does not sync the directory.
func (f *snapshotFiles) remove(offset int64) error {
	err := unlessMissing(f.log.fs().Remove(f.path(offset)))
	if err == nil {
		f.setListed(offset, false)
	}
	return err
}
