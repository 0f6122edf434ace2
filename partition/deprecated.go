package partition

import "github.com/kbroker/kbroker/internal/base/model"

// This file keeps the names of earlier releases, so that programs written against them still compile.

// Marker is the argument of [Partition.AppendMarker].
//
// Deprecated: Only a broker of this module can open a Partition.
type Marker = model.Marker

// Bound is the former name of [Isolation].
//
// Deprecated: Use Isolation.
type Bound = Isolation

// AbortEnd returns an offset up to which a sync covers all ABORT markers that were appended since Open.
//
// Deprecated: Use TransactionalEnd.
func (s *syncState) AbortEnd() int64 { return s.TransactionalEnd() }
