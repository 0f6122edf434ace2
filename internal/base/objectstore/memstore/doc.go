// Package memstore is an object store in memory that fails to order. It is for tests only.
//
// It starts no goroutine, and waits only through a loop.Group, so it works in a synctest bubble and in the simulator.
// A Store is one client's connection to a bucket: Client returns another one, with its own faults and counts, for tests
// in which only one node loses the store. store.go has the requests, faults.go the faults, and backend.go the objects.
//
// No lock is held while a hook runs or a request waits, so a hook may use the store.
package memstore
