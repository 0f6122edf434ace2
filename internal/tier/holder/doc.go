// Package holder gives a broker the cluster's object store. It opens the store in the background, makes sure that it is the
// cluster's and that it honors conditions, and says "not yet" until then. It also reports the store's faults to the
// controller, to health and to Prometheus.
//
// A store is the cluster's if it has the mark clusters/<owner>/store, where the owner is in the metadata. The first broker
// that finds no owner there makes a mark and proposes it in its heartbeats. The controller takes the first proposal.
//
// holder.go is what other components use, check.go is the loop, problems.go has the messages, open.go turns the
// configuration into a store, and metrics.go counts the requests. gate.go refuses the writes of a copy, mark.go deals with
// a missing mark, and presence.go has the signals between clusters.
//
// Invariants:
//
//	holder.H1  No request of another component reaches a store before its mark was seen, and no Put before the guard has passed.
//	holder.H2  An object is reported as missing only after the mark was seen again. A wrong, emptied or unmounted store
//	    never looks like a store without data.
//	holder.H3  A mark is made only while the cluster has no store, or has no tiered topic and another store in its metadata
//	    than in this broker's configuration. It is made again only in a store that has other objects of the cluster.
//	holder.H4  While the metadata say that the cluster is a copy, no write and no deletion reaches the store.
//
// It holds no lock: the loop publishes an immutable state.
package holder
