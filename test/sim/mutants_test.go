package sim

import (
	"encoding/json"
	"flag"
	"os"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/test/long"
	"github.com/kbroker/kbroker/test/mutate"
)

// mutant is a deliberate fault that the simulator must find. Its place is the line of shipping code whose comment ends in
// "mutant: " and its name.
type mutant struct {
	name string
	mutation
	// scenario names the scenario or drill in which to search for it.
	scenario string
	fault    string
}

var mutants = []mutant{
	{"early-join", lastOperandFalse, "replication", "a replica joins the ISR before it has the start of the leader's epoch"},
	{"ignore-joiner", lastOperandFalse, "replication", "the high watermark does not wait for a replica that is proposed for the ISR"},
	{"below-min-isr", conditionFalse, "replication", "the high watermark moves with too few replicas in sync"},
	{"no-truncation", conditionFalse, "replication", "a follower does not truncate a diverged log"},
	{"early-ack", conditionFalse, "replication", "acks=all is answered before the records are committed"},
	{"old-registration", conditionFalse, "replication", "a restarted broker leads under its former registration"},
	{"crashed-stays-in-isr", conditionTrue, "replication", "a broker that crashed stays in the ISR"},
	{"forget-last-epoch", skipStatement, "replication", "a broker that was unregistered while it ran counts as crashed"},
	{"unclean-election", lastOperandTrue, "replication", "any live replica is elected"},
	{"no-deduplication", conditionFalse, "replication", "repeated batches are not recognized"},
	{"last-batch-only", conditionFalse, "replication", "only a producer's last batch is known after a restart"},
	{"skip-recovery", conditionTrue, "replication", "a crash counts as a clean shutdown"},
	{"dirty-read", conditionTrue, "replication", "consumers see records that are not replicated"},
	{"volatile-raft", skipStatement, "replication", "votes and entries are sent without being written"},
	{"no-roll-call", conditionFalse, "lagging-voter", "a voter with a damaged metadata log votes at once"},
	{"impatient-voter", conditionFalse, "replication", "a voter with a damaged metadata log does not wait for all others"},
	{"vote-for-short-log", conditionTrue, "lagging-voter", "a voter that has lost its log votes for one that lacks entries"},
	{"forget-incomplete", conditionFalse, "lagging-voter", "a restart makes a voter forget that its log is incomplete"},

	{"forget-last-known", skipStatement, "outages", "a replica that leaves the ISR is forgotten"},
	{"no-wait-for-logs", conditionFalse, "total-crash", "logs are compared before all last in-sync replicas have reported"},
	{"ignore-longer-log", conditionFalse, "outages", "the replica that was in sync last leads, whatever the others hold"},
	{"forget-former-isr", skipStatement, "former-replica", "a replica is forgotten once the leader has outlived its departure"},
	{"no-wait-for-former-isr", conditionFalse, "former-replica", "nobody waits for a replica that left earlier and may hold more"},
	{"conflicting-log", conditionTrue, "diverged-replica", "a longer log wins although it has diverged"},
	{"crashed-stays-last-in-isr", lastOperandTrue, "total-crash", "without an ELR the last in-sync replica leads after a crash"},
	{"give-way-to-nobody", conditionFalse, "replication", "an impaired leader gives way although no fit replica is in sync"},
	{"give-way-below-min-isr", conditionTrue, "replication", "an impaired replica leaves an ISR that needs it"},
	{"give-way-at-once", conditionFalse, "replication", "a leader gives way before other brokers can report their disks"},
	{"prefer-impaired", conditionFalse, "replication", "the preferred election picks an impaired broker"},
	{"impaired-rejoins", lastOperandFalse, "replication", "an impaired replica joins the ISR"},

	{"early-tombstone-removal", lastOperandTrue, "compaction", "tombstones are removed by time alone"},
	{"ignore-silent-replica", nextIteration, "compaction", "the limits pass a replica that has not reported"},
	{"reuse-old-log", conditionFalse, "compaction", "a released or re-added replica keeps its old log"},
	{"trust-unlisted-folder", conditionFalse, "rebuild-tables", "a replica that was given up keeps its old log if its checkpoints are lost"},
	{"elect-new-copy", conditionFalse, "rebuild-elections", "an unclean election chooses a copy that has never been in sync"},
	{"stuck-limits", skipStatement, "compaction", "followers never learn the limits"},

	{"early-marker-removal", lastOperandTrue, "transactions", "transaction markers are removed by time alone"},
	{"unstable-read", conditionFalse, "transactions", "read_committed consumers read past the last stable offset"},
	{"no-aborted-list", skipStatement, "transactions", "consumers are not told of aborted transactions"},
	{"no-fencing", conditionFalse, "transactions", "the coordinator accepts a fenced producer"},
	{"no-marker-recovery", conditionFalse, "transactions", "a new coordinator does not complete decided transactions"},
	{"unstable-offset", conditionFalse, "transactions", "OffsetFetch ignores a transaction that is about to move the offset"},

	{"early-commit-answer", conditionTrue, "groups", "a coordinator answers before its records are replicated"},
	{"stale-coordinator", conditionFalse, "groups", "a deposed coordinator answers from its old state"},
	{"zombie-commit", conditionFalse, "groups", "a member of an old generation commits offsets"},
	{"early-handover", conditionFalse, "consumers", "a partition is assigned before its owner has revoked it"},

	{"early-share-answer", skipStatement, "shares", "an acknowledgement of a share consumer is answered before it is stored"},
	{"deposed-share-leader", conditionFalse, "deposed-share-leader", "a deposed leader delivers the records of a share group"},
	{"endless-lock", skipStatement, "shares", "a share consumer that has vanished keeps its records"},
	{"single-delivery", conditionFalse, "shares", "a released record is not delivered again"},

	{"no-reserve", conditionFalse, "disks", "records may take the reserve of a disk"},
	{"no-ballast", conditionTrue, "disks", "the ballast is not given up when the disk is full"},
	{"no-reclaim", conditionFalse, "disks", "deleted records stay on a full disk until the next check of retention"},
	{"no-reopen", conditionTrue, "disks", "a log that could not be created on a full disk stays offline"},
	{"full-disk-ends-quorum", conditionTrue, "full-metadata-disk", "a controller ends when its disk is full"},

	{"silent-follower", skipStatement, "bad-batch-for-follower", "a follower does not tell the leader about a bad batch"},
	{"corrupt-while-repairable", conditionTrue, "late-repair", "consumers get CORRUPT_MESSAGE although a replica has the records"},
	{"ignore-lost-start", conditionFalse, "lost-head", "a lost first segment raises the log start"},
	{"ignore-summary", conditionFalse, "damage", "segments that are lost together with the manifest go unnoticed"},
	{"skip-damage", conditionFalse, "late-repair", "a read skips a hole"},
	{"ignore-missing-segment", conditionFalse, "damage", "a missing segment counts as a gap"},

	{"hasty-unclean-election", conditionFalse, "unclean-election", "an unclean election does not compare the logs"},
	{"silent-election", conditionFalse, "unclean-election", "an election that loses records is not reported"},
	{"silent-truncation", conditionTrue, "unclean-election", "a follower removes committed records without a report"},
	{"silent-short-leader", conditionFalse, "former-replica", "a leader below the known high watermark is not reported"},
	{"silent-lost-disk", skipStatement, "lost-disk", "an election without a lost disk is not reported"},
	{"forget-lost-disk", conditionFalse, "lost-disk", "a lost disk is forgotten while a crashed replica counts as in sync"},
	{"replace-before-report", conditionFalse, "lost-disk", "a lost replica is replaced before a leader has outlived it"},
	{"delete-replaced-log", conditionFalse, "replaced-replica", "the log of a replaced replica is deleted"},
	{"no-wait-for-disk", conditionTrue, "unmounted-disk", "nobody waits for the only disk that has the last records"},
	{"no-wait-for-committed", conditionFalse, "unmounted-last-copy", "nobody waits for a disk although committed records are missing"},
	{"stale-log-end", lastOperandFalse, "second-crash", "a log end from an earlier leader epoch is compared"},
	{"crash-counts-as-clean", conditionTrue, "total-crash", "a broker that has crashed stays eligible to lead"},
	{"unsynced-recovery", skipStatement, "late-power-loss", "what a killed process has written is never synced"},

	{"permanent-shortage", conditionFalse, "failing-disk", "a log stays offline after a transient error"},
	{"no-cut", skipStatement, "full-disk", "deleted records stay in the active segment of a full disk"},
	{"no-share-for-coordinators", conditionFalse, "full-disk", "coordinators cannot write once records have filled the disks"},
	{"never-give-way", conditionTrue, "hanging-leader", "an impaired broker keeps its partitions"},
	{"impaired-shrinks-isr", conditionFalse, "hanging-leader", "an impaired leader removes its fit followers from the ISR"},
	{"no-probation", zeroDuration, "flapping-disk", "a broker leads again as soon as its disk works"},
	{"ignore-unreachable", conditionTrue, "unreachable-leader", "a broker that its peers cannot reach goes on leading"},

	{"retry-failed-sync", lastOperandTrue, "failed-sync", "a failed sync is made up for by the next one"},
	{"no-rewrite-at-reopen", conditionFalse, "failed-sync", "a log is opened again with what a failed sync has left in memory"},
	{"no-rewrite-before-restart", conditionFalse, "failed-sync-and-restart", "a restart trusts what a failed sync has left in memory"},
	{"endless-bad-blocks", conditionFalse, "failing-reads", "a disk that fails all reads counts as a few bad blocks"},
	{"permanent-read-error", lastOperandFalse, "failing-reads", "a log stays offline after its disk reads again"},
	{"append-below-checkpoint", conditionFalse, "stale-checkpoint", "a truncated log grows below its old recovery point"},
	{"uncounted-segments", conditionTrue, "lost-compacted-segment", "without the manifest, a lost compacted segment counts as a gap"},
	{"ignore-failed-directory", skipStatement, "failed-directory", "idle partitions keep their leader in a failed directory"},
	{"offline-means-lost", conditionFalse, "offline-directory", "a replica in an unreadable directory is replaced"},
	{"forget-moved-copy", conditionTrue, "interrupted-move", "a start deletes both the original and the copy of a move"},

	{"trust-batch-content", conditionFalse, "cold-content", "checksums of stored batches are not verified"},
	{"trust-batch-offset", conditionFalse, "cold-offset", "the header of a batch with a right checksum is believed"},
	{"trust-batch-epoch", conditionTrue, "cold-epoch", "the leader epoch of a stored batch is believed"},
	{"replay-unverified", skipStatement, "bad-commit", "a coordinator loads a batch with a wrong checksum"},
	{"idle-scrubber", conditionTrue, "background-scrub", "the background scrubber reads nothing"},
	{"no-sector-repair", conditionFalse, "bad-sector", "a block that cannot be read takes the replica offline"},
	{"stuck-consumer", conditionFalse, "stuck-consumer", "nobody checks the batch at which a consumer is stuck"},
	{"trust-index", conditionFalse, "bad-index", "a wrong index entry is followed"},
	{"trust-time-index", conditionTrue, "bad-time-index", "a wrong entry of a time index is followed"},
	{"trust-txn-index", conditionFalse, "bad-txn-index", "a transaction index with a wrong checksum is used"},
	{"trust-checkpoint", conditionFalse, "bad-log-start", "a checkpoint with a wrong checksum is used"},
	{"trust-epoch-file", skipStatement, "bad-epoch-file", "the epoch file outweighs the manifest"},
	{"trust-unlisted-epochs", conditionTrue, "bad-epoch-file", "epochs that the manifest lacks are not compared with the log"},
	{"keep-future-epoch", conditionFalse, "future-epoch", "a follower keeps a batch of an epoch that no leader has had"},
	{"cut-at-damage", conditionTrue, "damage-everywhere", "a recovery cuts the log at the first bad batch"},
	{"truncate-at-hole", conditionFalse, "epoch-in-hole", "a follower is told to truncate where the leader has a hole"},
	{"ignore-lost-tail", conditionFalse, "lost-tail", "the loss of the last segment goes unnoticed"},
	{"ignore-short-segment", skipStatement, "short-segment", "the lost end of a compacted segment counts as a gap"},
	{"expire-hole", conditionTrue, "retention-at-hole", "retention deletes a hole with the older records before it"},
	{"truncate-unchecked", conditionFalse, "short-leader", "a follower removes committed records on the leader's word"},
	{"short-leader-stays", conditionFalse, "short-leader", "a leader that lacks committed records goes on leading"},
	{"leader-trusts-itself", skipStatement, "bad-batch-for-follower", "the leader does not check what a follower refuses"},
	{"copy-any-gap", conditionFalse, "gap-for-follower", "a follower accepts a gap in a topic that is not compacted"},
	{"follow-falling-offsets", conditionFalse, "compacted-gap", "a follower accepts an offset that the next batch contradicts"},
	{"keep-wrong-epoch", skipStatement, "epoch-for-follower", "a follower keeps a batch that it copied with a wrong epoch"},
	{"unverified-repair", skipStatement, "garbled-repair", "a repair stores batches without verifying them"},
	{"foreign-history", skipStatement, "diverged-source", "a repair takes records from a replica that has diverged"},
	{"silence-means-lost", skipStatement, "late-repair", "records count as lost while their other replicas do not answer"},
	{"give-up-unasked", conditionTrue, "no-copy", "damaged records are given up without the operator"},
	{"expose-unsettled", conditionFalse, "lost-marker", "consumers get a transaction whose marker may be in a hole"},
	{"stale-after-repair", conditionTrue, "lost-transaction", "aborted records that a repair brings back count as committed"},
	{"stale-progress", skipStatement, "uncompacted-source", "records that a repair brings back are never compacted"},
	{"repair-undoes-compaction", conditionTrue, "source-behind", "a repair takes deleted values from a replica that has compacted less"},
	{"compact-across-damage", conditionFalse, "cleaner-at-hole", "the cleaner turns a hole into a gap"},

	{"no-metadata-refetch", conditionFalse, "bad-metadata", "a controller with a damaged metadata log does not start"},
	{"no-metadata-rewrite", conditionTrue, "bad-metadata-everywhere", "a scrub leaves a damaged metadata log as it is"},
	{"lagging-voter-decides", conditionFalse, "bad-majority", "two damaged voters go on with the log of one that lagged"},
	{"no-founding-wait", conditionFalse, "late-survivor", "empty voters found a cluster without waiting for the others"},
	{"found-over-records", lastOperandFalse, "lost-metadata", "voters that hold records found a new cluster"},
	{"splice-histories", conditionTrue, "second-cluster", "voters of two clusters with the same id take each other's entries"},
	{"accept-copy", conditionFalse, "copied-disk", "an old copy of a disk takes the place of the original"},

	{"ack-without-lease", conditionFalse, "paused-leader", "a leader that may have been replaced answers acks=1 at once"},
	{"overlook-gap", conditionFalse, "paused-leader", "the first fetch of a follower gives a leader its lease back"},
	{"forget-eviction", conditionFalse, "paused-leader", "a leader gets its lease back before it has read of its eviction"},
	{"vouch-for-own-broker", conditionFalse, "paused-leader", "a controller that may have been replaced renews the lease of a broker"},

	{"overlook-hang", conditionFalse, "node-hanging-disk", "a node does not notice that its disk hangs"},
	{"slow-means-hanging", conditionFalse, "node-slow-disk", "a slow disk is not probed, and counts as hanging"},
	{"overlook-read-only", conditionFalse, "node-read-only-disk", "a node does not notice that its disk is read-only"},
	{"overlook-full-disk", conditionFalse, "node-full-disk", "a node does not report its full disk"},
	{"overlook-silence", zeroDuration, "node-blocked-port", "nobody reports a broker that does not answer"},
	{"overlook-refusal", conditionFalse, "node-dead-broker", "a closed port counts as mere silence"},
	{"wait-for-dead-controller", conditionFalse, "node-dead-controller", "voters wait for a timeout although their leader's port is closed"},

	{"unasked-broker", conditionFalse, "node-cloned-broker", "a copy of a broker does not ask whether the original runs"},
	{"forget-verdict", conditionFalse, "node-cloned-broker", "a copy forgets that it has found the original"},
	{"unasked-controller", conditionFalse, "node-cloned-controller", "a copy of a controller does not ask whether the original runs"},
	{"unchecked-move", conditionFalse, "node-unrecovered-backup", "a controller at a new address calls the addresses in its log"},
	{"follow-other-history", conditionFalse, "node-other-history", "a broker follows another cluster with the id of its own"},

	{"recover-old-metadata", conditionFalse, "node-recover-minority", "a recovery does not look for the newest metadata"},
	{"recover-old-addresses", skipStatement, "node-recover-backup", "a recovered cluster calls the brokers of the original"},
	{"recover-listed-logs", conditionFalse, "node-recover-lagging", "a recovery leaves out logs that are newer than its metadata"},
	{"recover-old-epochs", skipStatement, "node-recover-lagging", "a recovered cluster reuses leader epochs"},
	{"false-alarm", conditionFalse, "node-recover-backup", "a recovered static quorum reports lost metadata logs"},
	{"recover-silently", skipStatement, "node-recover-minority", "kbroker recover does not name the partitions that may be lost"},

	{"write-over-mount", conditionTrue, "node-late-mount", "a broker writes to a disk that was mounted under it"},
	{"wasteful-stop", conditionFalse, "node-stop-on-full-disk", "a stop takes the space that the next start needs"},
	{"ignore-file-limit", thousandfold, "node-file-limit", "the cache of open files does not follow their limit"},
	{"no-descriptor-for-clients", skipCondition, "node-file-limit", "idle files keep connections out"},
	{"no-descriptor-for-logs", skipCondition, "node-file-limit", "a log cannot open a file while others are idle"},

	{"hide-loss", skipStatement, "node-reported-loss", "health does not show a loss of records"},
	{"uncounted-loss", skipStatement, "node-reported-loss", "no metric counts a loss of records"},
	{"hide-impairment", skipStatement, "node-read-only-disk", "health does not say why a broker gives way"},
	{"hide-damage", skipStatement, "node-health", "health does not show a damaged replica"},
	{"hide-failed-load", skipStatement, "node-health", "health does not show a coordinator that cannot load"},
	{"hide-strays", skipStatement, "node-health", "health does not show stray directories"},
	{"hide-overridden", skipStatement, "node-health", "health does not show a setting that has no effect"},
	{"hide-cordon", conditionFalse, "node-health", "health does not show a cordoned broker"},

	{"unconditional-swap", noCondition, "tier-late-swap", "a late write replaces a newer manifest"},
	{"deposed-uploader", conditionFalse, "tier-deposed-leader", "a deposed leader takes the tier back"},
	{"lead-without-claim", conditionTrue, "tier-unclean", "an unclean leader takes writes before it has looked at the tier"},
	{"leader-behind-tier", conditionFalse, "tier-unclean", "an unclean leader keeps a log that does not continue the tier"},
	{"lose-tiered-outcome", conditionTrue, "tier-lost-marker", "an unclean leader does not end a transaction as the tier has"},
	{"trust-one-download", conditionTrue, "tier-lost-marker", "one garbled download makes an unclean leader forget the producers"},
	{"sweep-running-upload", skipStatement, "tier-streams", "a sweep deletes an object that is about to become live"},
	{"sweep-before-late-swap", conditionFalse, "tier-late-swap", "a sweep deletes an object that a late manifest names"},
	{"keep-orphans", conditionFalse, "tier-outages", "a new leader leaves the orphans of its predecessor"},
	{"no-fetch-floor", skipStatement, "tier-absent-replica", "a replica that was away copies a log whose tombstones are gone"},

	{"no-journal-replay", conditionTrue, "synced-streams", "a start ignores the journal"},
	{"no-detach", conditionFalse, "synced-truncation", "entries of the journal stay valid after a truncation or a compaction"},
	{"hasty-follower", conditionTrue, "synced-streams", "a follower acknowledges records before their sync has ended"},
	{"unsynced-coordinators", conditionFalse, "synced-groups", "the offsets of a synced topic are not synced"},
	{"half-synced-transaction", conditionTrue, "synced-transactions", "a transaction is synced only in its synced topics"},
	{"ignore-flush-interval", conditionFalse, "synced-transactions", "transactions are not synced although flush.ms syncs the coordinators"},
	{"forgetful-coordinator", conditionFalse, "synced-transactions", "a transaction's records are synced, and its state only after flush.ms"},
	{"unsynced-checkpoint", skipStatement, "synced-checkpoint", "a journal file is removed before its logs are synced"},
	{"no-offline-replay", conditionTrue, "synced-failed-checkpoint", "a log whose sync has failed does not get its records from the journal"},

	{"unsynced-point", skipStatement, "point-outages", "a durable point gets its name before the records below it are synced"},
	{"point-without-producers", skipCondition, "point-transactions", "a recovery goes on from a durable point without its producers"},

	{"undead-topic", skipStatement, "topics", "a deleted topic keeps its name"},
}

const (
	// seedsFile records a seed that finds each mutant. It only saves time: a stale seed is the start of a search.
	seedsFile = "testdata/mutant-seeds.json"
	// searchLimit is how many seeds are tried for one mutant. The rarest ones take a few hundred.
	searchLimit = 2500
	// wholeNodeSearchLimit takes its place for the drills on whole nodes, which cost more and leave less to the seed.
	wholeNodeSearchLimit = 40
)

var recordSeeds = flag.Bool("record", false, "write the seeds that find the deliberate faults to "+seedsFile)

func TestMutantMarkersAreInPlace(t *testing.T) { mutatedSources(t) }

func TestDeliberateFaultsAreFound(t *testing.T) {
	long.Search(t)
	if testing.Short() {
		t.Skip("it has to compile the simulator again")
	}
	var recorded map[string]uint64
	text, err := os.ReadFile(seedsFile)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &recorded))
	if *recordSeeds {
		t.Cleanup(func() {
			text, err := json.MarshalIndent(recorded, "", "  ")
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(seedsFile, append(text, '\n'), 0o644))
		})
	}
	var mu sync.Mutex
	binary := mutatedSources(t).Build(t)
	for _, m := range mutants {
		from := recorded[m.name]
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			seed := m.search(t, binary, from)
			mu.Lock()
			defer mu.Unlock()
			recorded[m.name] = seed
		})
	}
}

// search returns the first seed that fails with the mutant. The same seed must pass without it.
func (m mutant) search(t *testing.T, binary string, from uint64) uint64 {
	env := []string{oneScenario + "=" + m.scenario, keepGoing + "="}
	limit := searchLimit
	if slices.ContainsFunc(wholeNodeDrills(), func(s scenario) bool { return s.name == m.scenario }) {
		limit = wholeNodeSearchLimit
	}
	out, err := simulator(binary, from, limit, append(env, mutate.Switch+"="+m.name)...)
	require.Error(t, err, "%d seeds do not notice that %s", limit, m.fault)
	found := regexp.MustCompile(`seed (\d+): .*`).FindStringSubmatch(out)
	require.NotEmpty(t, found, out)
	t.Log(found[0])
	seed, err := strconv.ParseUint(found[1], 10, 64)
	require.NoError(t, err)
	out, err = simulator(binary, seed, 1, env...)
	require.NoError(t, err, "the seed fails without the deliberate fault too:\n%s", out)
	if seed != from {
		t.Logf("the search began at seed %d; make sim-seeds records the new one", from)
	}
	return seed
}
