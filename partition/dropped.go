package partition

import (
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// pendingFiles is a list that takes one word while it is empty, as it is in most partitions.
type pendingFiles struct{ list *[]pendingFile }

func (f *pendingFiles) all() []pendingFile {
	if f.list == nil {
		return nil
	}
	return *f.list
}

func (f *pendingFiles) set(list []pendingFile) {
	if f.list = nil; len(list) > 0 {
		f.list = new(list)
	}
}

type pendingFile struct {
	path string
	at   time.Time
}

// scheduleDeleteLocked remembers files to be removed when readers have had file.delete.delay.ms to finish.
func (p *Partition) scheduleDeleteLocked(paths []string) {
	at := time.Now().Add(p.Config().FileDeleteDelay)
	// A rename has overwritten any file of the same name that was still waiting.
	sorted := lists.Sorted(paths)
	list := slices.DeleteFunc(p.mu.pendingDelete.all(), func(d pendingFile) bool {
		_, overwritten := slices.BinarySearch(sorted, d.path)
		return overwritten
	})
	for _, path := range paths {
		list = append(list, pendingFile{path, at})
		p.needsUpkeepLocked()
	}
	p.mu.pendingDelete.set(list)
}

// popDue returns the files whose delay has passed, to be removed by the caller.
func (f *pendingFiles) popDue(now time.Time) (paths []string) {
	keep := f.all()[:0]
	for _, d := range f.all() {
		if d.at.After(now) {
			keep = append(keep, d)
		} else {
			paths = append(paths, d.path)
		}
	}
	f.set(keep)
	return paths
}

// RemoveDropped removes the files of dropped segments without waiting for file.delete.delay.ms. Reads in progress finish,
// because they hold their files open.
func (p *Partition) RemoveDropped() {
	p.mu.Lock()
	dropped := p.mu.pendingDelete.all()
	p.mu.pendingDelete.set(nil)
	p.mu.Unlock()
	for _, f := range dropped {
		_ = p.log.fs().Remove(f.path) // as in Upkeep
	}
}
