// Package lookups has Go benchmarks that search a real node: for keys among millions, and for schemas in its registry.
// The README of test/bench says how to run them.
package lookups
