package memfs

import (
	"maps"
	"slices"
)

// KillClone returns the file system as the next process finds it after this one was killed: an independent copy without open
// files or locks. Everything that was written can be read, and what was not synced is still not durable, so a later CrashClone
// may lose it.
func (f *FS) KillClone() *FS {
	f.mu.Lock()
	defer f.mu.Unlock()
	copies := inodeCopies{}
	clone := newFS(copies.of(f.root), f.mu.capacity)
	for _, c := range f.mu.pending {
		pending := *c
		pending.from.dir, pending.to.dir, pending.node = copies.of(c.from.dir), copies.of(c.to.dir), copies.of(c.node)
		clone.mu.pending = append(clone.mu.pending, &pending)
	}
	return clone
}

// inodeCopies maps inodes to their copies. The live tree, the durable tree and the pending changes share inodes.
type inodeCopies map[*inode]*inode

func (copies inodeCopies) of(n *inode) *inode {
	if n == nil || copies[n] != nil {
		return copies[n]
	}
	c := *n
	copies[n] = &c
	c.handles, c.locked = 0, false
	c.live.pages, c.durable.pages = slices.Clone(n.live.pages), slices.Clone(n.durable.pages)
	for i, p := range c.live.pages {
		if !samePage(p, n.durable.page(i)) { // durable pages are immutable and can be shared (memfs.M1)
			c.live.pages[i] = slices.Clone(p)
		}
	}
	if n.dir != nil {
		c.dir = &directory{live: copies.ofEntries(n.dir.live), durable: copies.ofEntries(n.dir.durable)}
	}
	return &c
}

func (copies inodeCopies) ofEntries(entries map[string]*inode) map[string]*inode {
	out := maps.Clone(entries)
	for name, n := range entries {
		out[name] = copies.of(n)
	}
	return out
}
