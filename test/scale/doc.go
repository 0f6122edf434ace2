// Package scale measures what only large data shows: terabytes on one node, tens of thousands of partitions, and millions of keys.
// make scale runs it, on Linux. Its checks use bytes, memory and CPU time, which a busy machine changes little.
// README.md describes the cases and has their figures.
package scale
