package reader

import (
	"errors"
	"io/fs"
	"maps"
	"slices"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
)

// Dir returns the directory of the cache.
func (r *Reader) Dir() string { return r.o.Dir }

// DropReplaced removes the records of the objects that are no longer live. It returns the IDs of the tiers of which some are left,
// and fails if those of an earlier process may be.
func (r *Reader) DropReplaced() (left map[model.UUID]bool, err error) {
	left = r.evictReplaced()
	r.mu.Lock()
	unremoved, err := maps.Clone(r.cache.unremoved), r.notEmptied
	r.mu.Unlock()
	for _, path := range lists.SortedKeys(unremoved) {
		if !r.removeFile(path) {
			left[unremoved[path]] = true
		}
	}
	return left, err
}

// evictReplaced returns the tiers from which such an object is still being downloaded.
func (r *Reader) evictReplaced() (busy map[model.UUID]bool) {
	busy = map[model.UUID]bool{}
	if r.o.Live == nil {
		return busy
	}
	var objects []*cachedObject
	r.mu.Lock()
	for e := r.cache.byUse.Front(); e != nil; e = e.Next() {
		objects = append(objects, e.Value.(*cachedObject))
	}
	r.mu.Unlock()
	objects = slices.DeleteFunc(objects, func(o *cachedObject) bool { return r.o.Live(o.key.partition, o.key.id) })
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range objects {
		if o.jobs > 0 {
			busy[o.key.partition.Topic] = true
		} else {
			r.cache.evictChunks(o)
		}
	}
	return busy
}

// removeFile reports whether the file of an evicted chunk is gone.
func (r *Reader) removeFile(path string) bool {
	if err := r.o.FS.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.log.Warn("a file of the cache of tiered storage cannot be removed", zap.Error(err))
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.cache.unremoved, path)
	return true
}
