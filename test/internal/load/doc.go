// Package load keeps a few clients busy while a test replaces the nodes of a cluster, and checks what they were promised.
//
// A load fails unless:
//
//  1. Every write is acknowledged, and is in its partition once and in order at the end.
//  2. Every transaction ends as its client decided, also in a compacted topic, and none is left open.
//  3. Every group gets every record, and none again once it has committed or accepted it.
//  4. No committed offset goes back, whether its group has members or not.
package load
