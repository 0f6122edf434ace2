package cleaner

import (
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
)

// This file keeps the names of earlier releases, so that programs written against them still compile.

// Held is the former name of [Retained].
//
// Deprecated: Use Retained.
type Held = Retained

// Limits is the former name of [coord.Limits].
//
// Deprecated: Use coord.Limits.
type Limits = coord.Limits

// Progress is the former name of [coord.Progress].
//
// Deprecated: Use coord.Progress.
type Progress = coord.Progress

// Next is the former name of [Retained.NextRemoval].
//
// Deprecated: Use Retained.NextRemoval.
func (h *Retained) Next(l coord.Limits) (at time.Time, ok bool) { return h.NextRemoval(l) }

// Since is the former name of [Retained.BlockedSince].
//
// Deprecated: Use Retained.BlockedSince.
func (h *Retained) Since(l coord.Limits, now time.Time) (at time.Time, ok bool) {
	return h.BlockedSince(l, now)
}

// Bound is the former name of [Uncleanable].
//
// Deprecated: Use Uncleanable.
type Bound = Uncleanable
