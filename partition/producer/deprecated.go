package producer

// This file keeps the names of earlier releases, so that programs written against them still compile.

// Marker is the former name of [MarkerBatch].
//
// Deprecated: Use MarkerBatch.
type Marker = MarkerBatch
