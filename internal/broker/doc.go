// Package broker is the data plane of a node. It applies the cluster image to the replicas hosted here, serves appends and fetches, and
// parks requests that wait for data or replication. It knows nothing about frames or connections (internal/server) and decides nothing
// about the cluster (internal/controller).
//
// It builds on five packages. Each declares the interface that it needs from a replica:
//
//	internal/broker/logstore      the logs on disk                  storage.go
//	internal/broker/registration  requests to the controller        leader.go, storage.go
//	internal/broker/repair        damage, repairs and scrubs        damage.go
//	replication                   fetching from leaders             follower.go
//	internal/broker/compaction    coordinated compaction            works on the logstore.Log directly
//
// The stories in testdata/stories show when a leader answers a write, and when a consumer gets it. Where to read:
//
//	a produce    produce.go up to the append, commit.go from there to the answer; txnverify.go if it begins a transaction;
//	             lease.go if the broker may have been replaced
//	a fetch      fetch.go down to the log; consumerview.go for what a consumer must not see; fetchwait.go, watch.go and wakeups.go
//	             if it waits; coldread.go below the local start
//	an election  apply.go, then setRole in replica.go; role.go has the states
//	a new log    opening.go has the steps, and logwork.go the loop that takes them and deletes logs
//	a tier       tier.go connects a replica with package tier; tierfollowers.go lets followers skip what is uploaded;
//	             tierleave.go brings the records back to the disk
//	a wrong log  logstart.go if it starts too late, dispute.go if a leader's ends too early, outdated.go if it went back in time
//	damage       package repair; check.go if a follower refuses what its leader has sent
//
// Invariants:
//
//	broker.B1  Nothing is hosted before an image holds the registration of this process. Earlier images name leaderships of a previous process,
//	    whose logs may have lost their ends.
//	broker.B2  A log is open before its role is set, and the role of a hosted replica is set before Image shows it. Until its
//	    log is open and recorded, a replica is not hosted: requests get a retriable error, and the controller hears nothing of it.
//	broker.B3  An append holds the role lock from the leadership check to the write, so no election or move comes between them.
//	broker.B4  A parked request is answered exactly once. It checks its condition under the locks that a change takes to find waiters.
//	broker.B5  An idle replica owns no goroutine, timer or open file.
//	broker.B6  A log that has gone back behind its recorded compaction neither fetches nor serves, unless it is elected as the best one left.
//	    Nor does one that was compacted in favor of records that its leader lacks (overcompacted.go).
//	broker.B7  A follower is told only a log start that retention or DeleteRecords has set, or below which no replica has records.
//	broker.B8  A follower deletes committed records that its leader lacks only after an unclean election. Otherwise the leader gives way,
//	    or the records are set aside.
//	broker.B9  Logs are created, deleted and reopened by one loop and without Broker.applying, except at the start and in a salvage.
//	broker.B10 Unless its topic has opted out, a record is committed only when every in-sync replica has synced it. So acks=all and all
//	    consumers wait for those syncs, and acks=1 does not (syncpolicy.go).
//
// Lock order: Broker.applying, markerSource, Broker.assigning, replica.role, replica.insync, replica.waits, Watch.mu. The locks of the five
// packages above come after replica.role. Waiters are woken with no lock of the replica held.
package broker
