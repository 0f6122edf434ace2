// Package partition is one replica of one partition: its log, its producers, its leader epochs, and the offsets that bound reads. It knows
// nothing of other replicas (see replication/isr), parks no request and owns no goroutine.
// It is meant for other programs too: Open, the appends and Read work on a log that no broker has open. The options and methods
// that mention a type under internal/ serve only kbroker's broker.
//
//	log start <= last stable offset <= high watermark <= log end
//	    |              |                    |               |
//	    +-- readable --+-- read_uncommitted +-- followers --+
//
// # The problem
//
// Appends are not synced, so a crash may take the end of the log. That is harmless: the log is shorter, and fetches the rest again. But a
// disk may also lose records that were synced, and Kafka's files cannot tell that from a crash, from retention or from compaction. The loss
// then goes unnoticed, and other replicas copy it. So most of this package keeps three cases apart:
//
//	torn tail  unsynced bytes that a power failure has spoiled   Open cuts them off
//	gap        offsets that compaction has removed               reads skip them
//	hole       any other missing offsets (Damage)                a read there fails, until Repair fills it
//
// The log manifest states what the log must hold. Here it is just called the manifest; the one in a bucket is the tier's. A change first
// takes back, durably, every statement that it is going to make false: in the manifest, the journal and the durable point. Only then does
// it touch a segment. A statement is added only after the sync that makes it true.
//
// # What the caller saves
//
// As in Kafka, some state is kept once for a whole log directory. The caller saves it, and passes it to Open in Options. In the broker that
// is internal/broker/logstore.
//
//	the recovery point  After a truncation, before the next append. Otherwise Open would take new records for synced, and not scan them.
//	the log start       Before it answers DeleteRecords. Otherwise a crash brings back the deleted records of a segment that stays.
//	a clean stop        Only if Close has returned nil. A log that is offline, as after a failed sync, may look clean to Open.
//
// # Reading the code
//
// Each piece of state has one owner, which explains its rules at the top of its first file. The operations say in which order the owners act.
// Look in testdata/stories first, where one short file for each common case shows its outcome, its reason and its file operations. Then read
// partition.go, and the operation and the owners that your question is about.
//
//	Operation            What happens when                          Go on with
//	append.go            a leader appends, or its write fails       producers.go for retries, log_files.go for errors
//	roll.go, flush.go    a segment is full, or a sync is due        synced.go; flush_volume.go for many logs at once
//	read.go              a read meets a bound, a gap or a hole      read_view.go if the log changes during or after it
//	follow.go            a follower copies batches, also with gaps  epochs_copy.go
//	commit.go            records leave the log, in any way          authority.go, and then one of the next four
//	  truncate.go        the end is cut                             restart.go if the log has to start over
//	  starts.go          the log start moves                        retention.go decides where to; retention_cut.go on a full disk
//	  swap.go            compaction replaces segments               erasure_pass.go erases single records that way
//	  download.go        records come back from tiered storage      tier.go drops them, export.go uploads them
//	open.go, close.go    the log is opened or closed                recover.go after a crash, manifest_open.go for lost segments,
//	                                                                epochs_check.go for a lost or wrong epoch file,
//	                                                                manifest_backups.go for files that were copied in
//	repair.go            another replica fills a hole               scrub.go finds holes, lostmarkers.go gives them up
//
//	Owner         State                                             Files in the log's folder
//	log*.go       segments, bounds, whether the log is offline      those of package segment; tiered-*.log has the starts of a tiered log
//	holes.go      which missing offsets are holes
//	manifest*.go  what the log must hold                            manifest.tmp; the name of summary-*.deleted repeats its offsets
//	synced*.go    the recovery point, and the journal               journal-ID.id
//	epochs*.go    where each leader epoch begins                    leader-epoch-checkpoint
//	producers.go  the producers at the log end
//	history.go    the producers at any other offset
//	snapshots.go  the producers at each roll and clean stop         OFFSET.snapshot
//	points*.go    shortcuts for a recovery or a truncation          durable-point.deleted
//
// erasure.go, keptbytes.go, rolltimer.go and upkeep.go have smaller owners. lookup.go searches by time. types.go and damage.go have the
// exported types, and queries.go and editor.go only pass calls on.
//
// The suffixes .tmp and .deleted make a program that would not keep such a file right remove it: an earlier release, and for .deleted also
// Apache Kafka. The folder may also hold segments.plan (swap.go), restart.plan (restart.go), unverified-*.deleted (unverified.go),
// OFFSET.damaged (keptbytes.go), and partition.metadata with the topic's id (package checkpoint).
//
// # Locks
//
// The order is Partition.rebuilding, Partition.changing, Partition.mu, and last the locks inside snapshotFiles, pointFile and Unverified.
// An append needs only mu, and an ordinary read no lock. Partition says what each of its locks guards.
//
// Slow work, such as a compaction, a repair or a flush, lets other changes go on. It first notes the generation of the log, which rises
// whenever the log is truncated or starts over. Its result counts only if that is still the same at the end.
//
// # Rules
//
// Other packages and the manual cite these by number. Each stands in full, with its reason, in the file that is named here.
//
//	partition.P1   log.go             The bounds are published as one value.
//	partition.P2   append.go          The log end is published after its records are written.
//	partition.P3   log_files.go       A failed write leaves nothing in the log, and a failed sync takes it offline.
//	partition.P4   log_files.go       An offline log refuses appends, reads and changes.
//	partition.P5   synced.go          The recovery point never passes what was synced.
//	partition.P6   recover.go         Only a torn tail is cut. Other damage is a hole.
//	partition.P7   epochs.go          The epoch file covers the records below the recovery point.
//	partition.P8   manifest.go        The manifest never claims more than the files hold.
//	partition.P9   history.go         Nobody relies on the outcome of a transaction that is open at a hole.
//	partition.P10  log_tiermark.go    The starts of a tiered log are durable before they move.
//	partition.P11  restart.go         A tiered log starts over atomically.
//	partition.P12  commit.go          Records leave only through commit, and committed ones with an authority or a saved copy.
//	partition.P13  log_files.go       An abandoned log cannot touch its folder.
//	partition.P14  synced_journal.go  Segments that the journal names only grow or are deleted.
//	partition.P15  points.go          The durable point is only a shortcut.
//	partition.P16  erasure.go         The progress of erasure falls before records can come back.
//	partition.P17  unverified.go      Batches that a recovery has skipped are verified before they are read.
//
// A comment that begins with "mutant:" marks a line that a test switches off, to show that the rule is needed.
package partition
