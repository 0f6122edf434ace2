package sim

import (
	"encoding/json"
	"flag"
	"os"
	"regexp"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// mutant is a deliberate fault that the simulator must find. Its place is the line of shipping code whose comment ends in
// "mutant: " and its name.
type mutant struct {
	name string
	mutation
	// scenario is where to search for it.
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
	{"no-roll-call", conditionFalse, "replication", "a voter with a damaged metadata log votes at once"},
	{"impatient-voter", conditionFalse, "replication", "a voter with a damaged metadata log does not wait for all others"},
	{"vote-for-short-log", conditionTrue, "replication", "a voter that has lost its log votes for one that lacks entries"},
	{"forget-incomplete", conditionFalse, "replication", "a restart makes a voter forget that its log is incomplete"},

	{"forget-last-known", skipStatement, "outages", "a replica that leaves the ISR is forgotten"},
	{"no-wait-for-logs", conditionFalse, "outages", "logs are compared before all last in-sync replicas have reported"},
	{"ignore-longer-log", conditionFalse, "outages", "the replica that was in sync last leads, whatever the others hold"},
	{"forget-former-isr", skipStatement, "outages", "a replica is forgotten once the leader has outlived its departure"},
	{"no-wait-for-former-isr", conditionFalse, "outages", "nobody waits for a replica that left earlier and may hold more"},
	{"conflicting-log", conditionTrue, "outages", "a longer log wins although it has diverged"},
	{"crashed-stays-last-in-isr", lastOperandTrue, "outages", "without an ELR the last in-sync replica leads after a crash"},
	{"give-way-to-nobody", conditionFalse, "replication", "an impaired leader gives way although no fit replica is in sync"},
	{"give-way-below-min-isr", conditionTrue, "replication", "an impaired replica leaves an ISR that needs it"},
	{"give-way-at-once", conditionFalse, "replication", "a leader gives way before other brokers can report their disks"},
	{"prefer-impaired", conditionFalse, "replication", "the preferred election picks an impaired broker"},
	{"impaired-rejoins", lastOperandFalse, "replication", "an impaired replica joins the ISR"},

	{"early-tombstone-removal", lastOperandTrue, "compaction", "tombstones are removed by time alone"},
	{"ignore-silent-replica", conditionFalse, "compaction", "the limits pass a replica that has not reported"},
	{"reuse-old-log", conditionFalse, "compaction", "a released or re-added replica keeps its old log"},
	{"stuck-limits", skipStatement, "compaction", "followers never learn the limits"},

	{"early-marker-removal", conditionTrue, "transactions", "transaction markers are removed by time alone"},
	{"unstable-read", conditionFalse, "transactions", "read_committed consumers read past the last stable offset"},
	{"no-aborted-list", skipStatement, "transactions", "consumers are not told of aborted transactions"},
	{"no-fencing", conditionFalse, "transactions", "the coordinator accepts a fenced producer"},
	{"no-marker-recovery", conditionFalse, "transactions", "a new coordinator does not complete decided transactions"},
	{"unstable-offset", conditionFalse, "transactions", "OffsetFetch ignores a transaction that is about to move the offset"},

	{"early-commit-answer", conditionTrue, "groups", "a coordinator answers before its records are replicated"},
	{"stale-coordinator", conditionFalse, "groups", "a deposed coordinator answers from its old state"},
	{"zombie-commit", conditionFalse, "groups", "a member of an old generation commits offsets"},
	{"early-handover", conditionFalse, "consumers", "a partition is assigned before its owner has revoked it"},

	{"no-reserve", conditionFalse, "disks", "records may take the reserve of a disk"},
	{"no-ballast", conditionTrue, "disks", "the ballast is not given up when the disk is full"},
	{"no-reclaim", conditionFalse, "disks", "deleted records stay on a full disk until the next check of retention"},
	{"no-reopen", conditionTrue, "disks", "a log that could not be created on a full disk stays offline"},
	{"full-disk-ends-quorum", conditionTrue, "disks", "a controller ends when its disk is full"},

	{"silent-follower", skipStatement, "damage", "a follower does not tell the leader about a bad batch"},
	{"corrupt-while-repairable", lastOperandTrue, "damage", "consumers get CORRUPT_MESSAGE although a replica has the records"},
	{"ignore-lost-start", conditionFalse, "damage", "a lost first segment raises the log start"},
	{"ignore-summary", conditionFalse, "damage", "segments that are lost together with the manifest go unnoticed"},
	{"skip-damage", conditionFalse, "damage", "a read skips a hole"},
	{"ignore-missing-segment", conditionFalse, "damage", "a missing segment counts as a gap"},

	{"undead-topic", skipStatement, "topics", "a deleted topic keeps its name"},
}

const (
	mutantSwitch = "SIM_MUTANT"
	// seedsFile records a seed that finds each mutant. It only saves time: a stale seed is the start of a search.
	seedsFile = "testdata/mutant-seeds.json"
	// searchLimit is how many seeds are tried for one mutant. The rarest ones take a few hundred.
	searchLimit = 2500
)

var recordSeeds = flag.Bool("record", false, "write the seeds that find the deliberate faults to "+seedsFile)

func TestMutantMarkersAreInPlace(t *testing.T) { mutatedSources(t) }

func TestDeliberateFaultsAreFound(t *testing.T) {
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
	binary := buildMutants(t)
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
	out, err := simulator(binary, from, searchLimit, append(env, mutantSwitch+"="+m.name)...)
	require.Error(t, err, "%d seeds do not notice that %s", searchLimit, m.fault)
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
