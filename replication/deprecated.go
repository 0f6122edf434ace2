package replication

// This file keeps the names of earlier releases, so that programs written against them still compile.

// Movement is the former name of [LogChange].
//
// Deprecated: Use LogChange.
type Movement = LogChange
