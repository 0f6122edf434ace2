package protocol

// This file keeps the names of earlier releases, so that programs written against them still compile.

// MaxControlFrame is a size up to which [Guard] refuses no request for its length alone.
//
// Deprecated: Guard bounds the memory that a request takes once it is decoded, and accepts longer ones.
const MaxControlFrame = 8 << 20
