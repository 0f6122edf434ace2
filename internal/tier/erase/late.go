package erase

import (
	"context"
	"maps"
	"slices"

	"github.com/kbroker/kbroker/internal/base/copies"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/tier/bucket"
)

// Store is an object store that can list the writes and deletions that it has not finished.
type Store interface {
	objectstore.Store
	Unfinished(hurry bool) ([]copies.Leftover, error)
}

// LateWrites finds what the deletion of a tier could not see: uploads that have arrived after it, and those that a crash has left
// unfinished. The Eraser removes them much later, and an erasure must not pass them meanwhile. It is not safe for concurrent use.
type LateWrites struct {
	store  Store
	image  func() *metadata.Image
	sweeps map[model.UUID]*lateSweep
}

// lateSweep is the progress with one tier, so that a large one can take several calls.
type lateSweep struct {
	round int64
	// swept counts the partitions that are done.
	swept int32
	// unfinished is nil until all are. It then has what was unfinished at that moment, because a busy store always has something.
	unfinished map[string]bool
}

// NewLateWrites returns a LateWrites that has swept nothing.
func NewLateWrites(store Store, image func() *metadata.Image) *LateWrites {
	return &LateWrites{store: store, image: image, sweeps: map[model.UUID]*lateSweep{}}
}

// Sweep deletes the late uploads to a fenced tier, and returns the unfinished writes that may belong to it. Once there are none, it
// makes no request until round changes.
func (l *LateWrites) Sweep(ctx context.Context, d *metadata.TierDeletion, round int64, hurry bool) ([]copies.Leftover, error) {
	img, s := l.image(), l.sweeps[d.ID]
	if img.TierStore().ReadOnly() { // The deletion is the original's.
		return nil, nil
	}
	if s == nil {
		maps.DeleteFunc(l.sweeps, func(id model.UUID, _ *lateSweep) bool { return img.TierDeletion(id) == nil })
	}
	if s == nil || s.round != round {
		s = &lateSweep{round: round}
		l.sweeps[d.ID] = s
	}
	for ; s.swept < d.Partitions; s.swept++ {
		job := partitionJob{store: l.store, id: model.PartitionID{Topic: d.ID, Partition: s.swept}}
		m, err := bucket.Load(ctx, l.store, job.id, nil)
		if err == nil && m.Deleted { // erase.E2
			err = job.deleteObjects(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	if s.unfinished != nil && len(s.unfinished) == 0 {
		return nil, nil
	}
	left, err := l.store.Unfinished(hurry)
	if err != nil {
		return nil, err
	}
	left = slices.DeleteFunc(left, func(w copies.Leftover) bool { return s.unfinished != nil && !s.unfinished[w.ID] })
	s.unfinished = map[string]bool{}
	for _, w := range left {
		s.unfinished[w.ID] = true
	}
	return left, nil
}
