package segment

import (
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/vfs"
)

// The system may forget that it has failed to write a file's pages while no descriptor of the file is open. A later sync
// would then succeed although data is lost. So the cache prefers files without unwritten data, and writes any other file
// out before it closes it. The next sync of that file reports a failure.

// handle is an open file that knows whether it has unwritten data.
type handle struct {
	vfs.File
	of    *file
	dirty atomic.Bool
	// turn is held while the disk is waited for. The system reports a failed write to only one of two calls, and the other would succeed.
	turn chan struct{}
}

func (h *handle) WriteAt(b []byte, off int64) (int, error) {
	n, err := h.File.WriteAt(b, off)
	if !h.dirty.Load() { // after the write, so that a concurrent sync cannot clear it too early
		h.dirty.Store(true)
	}
	return n, err
}

func (h *handle) Sync() error { return h.await(vfs.File.Sync) }

// await runs a call that hands the whole file to the disk.
func (h *handle) await(call func(vfs.File) error) error {
	h.turn <- struct{}{}
	defer func() { <-h.turn }()
	h.dirty.Store(false)
	h.of.remember(call(h.File))
	if err := h.of.writeFailed.Load(); err != nil {
		return *err
	}
	return nil
}

// writeBack is vfs.WriteBack. A sync can take its turn between two pieces.
func (h *handle) writeBack(from, to int64, more func(n int) bool) (int64, error) {
	h.turn <- struct{}{}
	defer func() { <-h.turn }()
	reached, err := vfs.WriteBack(h, from, to, func(n int) bool {
		<-h.turn
		defer func() { h.turn <- struct{}{} }()
		return more(n)
	})
	h.of.remember(err)
	return reached, err
}

// Unwrap returns the file of the file system.
func (h *handle) Unwrap() vfs.File { return h.File }

// idleState is what closeIfClean has found.
type idleState int

const (
	closed idleState = iota
	inUse
	unwritten
)

// closeIfClean closes a file that is idle and has no unwritten data. It does not wait for a file that is being opened,
// because that may be what asks the cache for a descriptor.
func (f *file) closeIfClean() idleState {
	if !f.mu.TryLock() {
		return inUse
	}
	defer f.mu.Unlock()
	switch {
	case f.mu.f == nil:
		return closed
	case f.mu.refs > 0:
		return inUse
	case f.mu.f.dirty.Load():
		return unwritten
	}
	f.remember(f.mu.f.Close())
	f.mu.f = nil
	return closed
}

// writeOut waits until the disk has the data of an idle file.
func (f *file) writeOut() {
	if !f.mu.TryLock() {
		return
	}
	defer f.mu.Unlock() // a sync must not run meanwhile: only one of the two would see a failure
	if h := f.mu.f; h != nil && f.mu.refs == 0 && h.dirty.Swap(false) {
		f.remember(vfs.WriteOut(h.File))
	}
}

func (f *file) remember(err error) {
	if err != nil {
		f.writeFailed.CompareAndSwap(nil, new(err))
	}
}

// maxUnwrittenSkipped bounds the search for a file without unwritten data.
const maxUnwrittenSkipped = 64

// minOverflow is the least number of files by which those with unwritten data may exceed the limit.
const minOverflow = 64

// makeRoom closes files that are over the limit. Its caller may be an append, so it leaves the waiting for the disk to
// Trim, unless that has fallen behind.
func (c *Cache) makeRoom() {
	if _, next := c.closeClean(c.limit); next == nil {
		return
	}
	select {
	case c.overfull <- struct{}{}:
	default: // Trim is due already
	}
	c.shrink(c.limit + max(minOverflow, c.limit/4))
}

// Overfull yields an element when Trim should be called.
func (c *Cache) Overfull() <-chan struct{} { return c.overfull }

// Trim writes out and closes the files that are over the limit. It waits for the disk.
func (c *Cache) Trim() { c.shrink(c.limit) }

// shrink closes idle files until at most keep are open, and reports whether it has closed any.
func (c *Cache) shrink(keep int) (freed bool) {
	for {
		n, next := c.closeClean(keep)
		if freed = freed || n > 0; next == nil {
			return freed
		}
		next.writeOut() // without the cache's lock, because it waits for the disk
		c.mu.Lock()
		done := next.slot > 0 && next.closeIfClean() == closed
		if done {
			c.removeLocked(int(next.slot) - 1)
		}
		c.mu.Unlock()
		if !done { // it is in use again; the next open makes up for it
			return freed
		}
		freed = true
	}
}

// closeClean is shrink for the files without unwritten data, and returns how many it has closed. If they were too few, it
// also returns the file to write out next.
func (c *Cache) closeClean(keep int) (n int, next *file) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// Two rounds: the first may find only files used since the last time.
	for left, skipped := 2*len(c.mu.open), 0; len(c.mu.open) > keep && left > 0 && skipped < maxUnwrittenSkipped; left-- {
		if c.mu.hand >= len(c.mu.open) {
			c.mu.hand = 0
		}
		v, state := c.mu.open[c.mu.hand], inUse
		if !v.used.Swap(false) {
			state = v.closeIfClean()
		}
		if state == closed {
			c.removeLocked(c.mu.hand)
			n++
			continue
		}
		if state == unwritten {
			if skipped++; next == nil {
				next = v
			}
		}
		c.mu.hand++
	}
	if len(c.mu.open) <= keep {
		return n, nil
	}
	return n, next
}

// reliefFiles is how many files are closed at a time when the process has run out of descriptors.
const reliefFiles = 16

// CloseIdle closes some idle files, because the process has run out of descriptors. It reports whether there were any.
func (c *Cache) CloseIdle() bool {
	open, _ := c.Usage()
	return c.shrink(max(0, open-reliefFiles))
}

// CloseSpare is CloseIdle for users other than the logs. It leaves the logs an eighth of the cache.
func (c *Cache) CloseSpare() bool {
	open, limit := c.Usage()
	return c.shrink(max(limit/8, open-reliefFiles))
}
