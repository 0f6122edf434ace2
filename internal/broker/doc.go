// Package broker is the data plane of a node. It applies the cluster image to the replicas hosted here, serves appends and fetches, and
// parks requests that wait for data or replication. It knows nothing about frames or connections (internal/server) and decides nothing
// about the cluster (internal/controller).
//
// Package replica has the core of each partition: its role, its in-sync replicas and the requests that wait. Begin there for what a leader
// does. The type hosted (hosted.go) joins one such replica with these packages, each of which declares the interface that it needs:
//
//	internal/broker/logstore      the logs on disk                  storage.go
//	internal/broker/registration  requests to the controller        location.go
//	replication                   fetching from leaders             follower.go
//	internal/broker/compaction    coordinated compaction            compaction.go
//	internal/broker/repair        damage, repairs and scrubs        damage.go
//	internal/broker/tiered        tiered storage                    tier.go
//
// The stories in testdata/stories show when a leader answers a write, and when a consumer gets it. Where to read:
//
//	a produce    produce.go, then append.go and commit.go in package replica; txnverify.go if it begins a transaction;
//	             lease.go if the broker may have been replaced
//	a fetch      fetch.go down to the log; consumerview.go for what a consumer must not see; fetchwait.go and watch.go if it waits;
//	             coldread.go below the local start
//	an election  apply.go, then apply.go in package replica
//	a new log    opening.go has the steps, and logwork.go the loop that takes them and deletes logs
//	damage       package repair; check.go if a follower refuses what its leader has sent
//
// Invariants, beside those of package replica:
//
//	broker.B1  Nothing is hosted before an image holds the registration of this process. Earlier images name leaderships of a previous process,
//	    whose logs may have lost their ends.
//	broker.B2  A log is open before its role is set, and the role of a hosted replica is set before Image shows it. Until its
//	    log is open and recorded, a replica is not hosted: requests get a retriable error, and the controller hears nothing of it.
//	broker.B3  An idle replica owns no goroutine, timer or open file.
//	broker.B4  Logs are created, deleted and reopened by one loop and without Broker.applying, except at the start and in a salvage.
//
// The lock order is Broker.applying, markerSource, Broker.assigning, the three locks of a replica, and Watch.mu.
package broker
