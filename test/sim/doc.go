// Package sim runs a whole cluster under random faults, in one thread of control and from one seed. The same seed gives the
// same run, line by line, so a failure can be replayed as often as necessary. The only exception is the drills whose names begin
// with "node-", which are described further down.
//
// The nodes are the shipping code with its own loops: raft, the controller, the broker, replication, the cleaner and its
// exchange, the three coordinators, share sessions and the request handlers. Only their surroundings are simulated:
//
//	clients    client.go                      straight-line programs with retries and stale metadata
//	network    network.go                     connections stall; raft messages are lost, late or duplicated
//	nodes      node.go, control.go, data.go   3 to 5 processes whose loops run as coroutines (coroutines.go)
//	disks      internal/base/vfs/memfs        a power failure takes what was not synced
//	store      store.go                       it is slow or away, loses responses and applies requests late
//	time       world.go                       a synctest bubble that jumps from event to event
//
// Sockets, authentication, dead letter topics and internal/controller/controlnet are not part of it, and the reports of failure
// detection are made up. A process crashes only while its loops wait; crashes between two file operations are tested by the packages
// that own the files.
//
// A run has two phases. In the first, processes are killed or frozen, power fails, disks are slow or replaced, and links are
// cut (faults.go). Meanwhile an operator moves partitions and changes settings and voters (operator.go, members.go), and nodes
// suspect each other at random (suspicion.go). In the second phase the faults end, and the cluster must recover within a minute.
//
// The seed selects a scenario (scenario.go), which is a set of workloads. Each checks the promises made to its clients:
//
//	stream.go        An acknowledged or consumed record keeps its offset, and every replica in the ISR or ELR has it.
//	                 Records of an idempotent producer are not lost, duplicated or reordered.
//	losses.go        When all nodes lose power (outages.go), a record vanishes only if no replica that was in sync holds it.
//	compaction.go    All replicas have the same latest value per key, in the coordinators' topics too. Once all replicas
//	                 are back, every tombstone and marker of a client's topic is removed.
//	ledger.go        A read_committed fetch returns the committed records of its range, less what compaction may remove.
//	transactions.go  Records and offsets commit together and exactly once, despite zombies. A sound commit is not refused.
//	offsets.go       A committed offset never goes back, and a deleted one never returns.
//	groups.go        A generation has one assignment, and members of older generations cannot commit.
//	consumers.go     Under the consumer protocol a partition has one owner, and former owners cannot commit.
//	shares.go        Every record is delivered to a share group, and never again once its acknowledgement is confirmed.
//	disks.go         Records leave a reserve free. DeleteRecords frees a disk that is full to the last block, and partitions
//	                 that were created meanwhile get leaders.
//	topics.go        Hundreds of topics that are created and deleted in any order are found by name and by id.
//	metadatadamage.go  A controller with a damaged metadata log gets it again, and elects nobody who lacks committed entries.
//	members.go       An epoch has one active controller, and the metadata lists raft's voters.
//	damage.go        Flipped bits and lost files cost no record while another replica has it, and one scrub repairs them.
//	giveway.go       A broker that reports a faulty disk, or is reported as unreachable, makes no partition worse by giving way.
//	checks.go        After the faults all replicas are in sync, no transaction is open and all clients finish. Replicas of a
//	                 plain topic hold the same bytes.
//
// From seed 1000000 on, a drill (drill.go) takes the place of the first phase. It leads the cluster step by step into a situation
// that random faults hardly ever reach, and leaves the details to the seed:
//
//	drill_elections.go  All replicas crash. The most complete log leads, and a loss is reported with its offsets.
//	drill_disks.go      Disks are full, fail for a while or hang. The broker recovers, or gives way within 5 s.
//	drill_detection.go  Each kind of file and field is damaged. No client gets a wrong answer.
//	drill_followers.go  A follower neither copies damage nor removes records because of it.
//	drill_repairs.go    The sources of a repair are late, garbled, diverged or compacted less. No deleted key returns.
//	drill_metadata.go   Metadata logs are damaged or lost. Empty voters do not supplant a cluster or mix with it.
//	drill_copies.go     An old copy of a disk does not take the place of the original.
//	drill_shares.go     A leader that does not know of its successor delivers nothing to a share group.
//	drill_pauses.go     A leader that has paused for one to eight seconds acknowledges no write with acks=1 that is then lost.
//	drill_storage.go    Syncs, reads or checkpoints fail, or a compacted segment is lost together with the manifest.
//	drill_directories.go  One of two log directories fails or is offline, or the power fails during a move between them.
//
// The drills of package wholenode (node-*) start whole nodes instead, with their own goroutines, connections and failure detection.
// They have seeds and deliberate faults like the others. Their seed fixes the script but not the order of goroutines, so they do
// not replay line by line:
//
//	drill_liveness.go  Nodes notice by themselves a hanging, read-only or full disk, a blocked port and a dead peer.
//	drill_copies.go    Clones, unrecovered backups and other histories are refused, and nodes that have really moved are not.
//	drill_recovery.go  kbroker recover keeps every record that is left, names what is lost, and leaves the original alone.
//	drill_disks.go     A disk is mounted late, a node stops on a full disk, and file descriptors run out.
//	drill_health.go    Health and the metrics show losses, damage, failed coordinators, strays, cordons and overridden settings.
//
// From seed 2000000 on (tier-*), the clients' topics are tiered. The workloads above run with the faults of the store added:
//
//	archive.go      After every write to the store: the tier is never cut or changed, its live objects exist, and no leader
//	                writes after its successor.
//	tables.go       A compacted tier alone is the topic's state at its end, and a reader that is in time misses no tombstone.
//	tiers.go        Despite unclean elections and DeleteRecords, the tier catches up and all replicas serve what it holds. One
//	                sweep leaves no orphan, and the deletion of a topic no object.
//	drill_tiers.go  A marker is lost beyond the tier, a manifest arrives late, a leader is deposed, the store hangs, or a
//	                replica is away while tombstones go.
//
// From seed 3000000 on (synced-*), the clients' topics have flush.messages=1, and syncs of the journal take time:
//
//	synced.go         All nodes lose power together, and every promise above still holds, also for a transaction that includes an
//	                  unsynced topic. Each in-sync replica keeps its records, and a replay brings nothing back.
//	drill_journal.go  The power fails after a truncation, a checkpoint, or a checkpoint whose sync has failed.
//
// From seed 4000000 on (point-*), the durable points of the logs advance several times a second:
//
//	points.go  After each crash, a log recovers from its point to the same offsets, epochs, producers and indexes as by a full scan.
//
// From seed 5000000 on (rebuild-*), replicas often get new incarnations, and nodes return without their checkpoints:
//
//	rebuilds.go  No deleted key returns, no unclean election loses a key that all replicas had, and the passes end after the faults.
//
// The checks are tested too: mutants_test.go switches on deliberate faults at the lines of shipping code that are marked
// "mutant:", and each must be found. Safeguards that stand in for each other share one fault. Markers with the name of a rule, such
// as R2, belong to the models in cleaner/coord.
//
// These commands run it:
//
//	make sim SEED=7                         prints the trace of one seed
//	make sim SEEDS=5000 [SCENARIO=groups]   runs many seeds, and counts the faults that were drawn and skipped
//	make sim SEEDS=500 SCENARIO=drills      runs all drills in turn; the name of a drill selects that one
//	make sim SEEDS=500 SCENARIO=tiers       does the same for the scenarios and drills with a tier
//	make sim SEEDS=500 SCENARIO=synced      and for those with synced topics
//	make sim SEEDS=500 SCENARIO=points      and for those with frequent durable points
//	make sim-seeds                          records seeds for the deliberate faults, which keeps their test quick
package sim
