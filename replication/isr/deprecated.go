package isr

// This file keeps the names of earlier releases, so that programs written against them still compile.

// Bound is the former name of [WatermarkBound].
//
// Deprecated: Use WatermarkBound.
type Bound = WatermarkBound

// Limit is the former name of [StallReason].
//
// Deprecated: Use StallReason.
type Limit = StallReason
