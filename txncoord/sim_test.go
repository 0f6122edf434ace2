package txncoord

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/test/long"
)

// The simulation runs coordinator, partitions and clients in one thread of control from one seed: the same seed gives the same
// run. Requests and answers get lost, come late or twice; coordinators and leaders of partitions are replaced, by ones that lack
// what was not replicated; clients die in the middle and others take their transactional ids over. Then everything heals.
//
//	clients (sim_client_test.go)  --Produce-->  partitions (sim_partition_test.go): producer.State on a log, as in a broker
//	      |                                         |  ^
//	      | InitProducerId, EndTxn, ...             |  | markers
//	      v                                  joins  v  |
//	  coordinator (sim_coordinator_test.go): Shard on a log, as package coordinator runs it
//
// What must hold, whatever happens:
//
//   - records of a transaction become visible together or never, each once, and as the client was told
//   - a reader of committed data never has to take anything back
//   - some time after the last fault no transaction is open, and readers get to the end of every partition
type sim struct {
	flaws
	rng    *rand.Rand
	now    time.Time
	seq    int
	queue  []simEvent // by time
	faults bool
	log    []string

	version     int16 // of the feature transaction.version
	coordinator *simCoordinator
	partitions  []*simPartition
	clients     []*simClient
	txns        []*simTxn
}

// flaws are known faults of transaction protocols. The simulation must detect each of them.
type flaws struct {
	// unverified lets a late record of an old client open a transaction that its coordinator knows nothing of.
	unverified bool
	// lateMarkers delays the markers of old clients. Such markers have the same epoch as the next transaction.
	lateMarkers bool
	// hasty has decisions delivered before they are committed.
	hasty bool
}

type simEvent struct {
	at  time.Time
	seq int
	fn  func()
}

// simIDs is how many transactional ids there are.
const simIDs = 3

func simID(i int) string { return fmt.Sprint("id-", i) }

const (
	simSpan = 2 * time.Minute
	// simHealing is longer than any transaction and any late message may last.
	simHealing = 3 * time.Minute
	simTimeout = 2 * time.Second
)

func newSim(seed uint64, f flaws) (*sim, error) {
	cfg, _, err := config.Load(config.Options{})
	if err != nil {
		return nil, err
	}
	s := &sim{flaws: f, rng: rand.New(rand.NewPCG(seed, 0)), now: time.UnixMilli(1_700_000_000_000), faults: true}
	s.version = int16(s.rng.IntN(3))
	s.coordinator = newSimCoordinator(s, cfg.Transactions)
	for i := range 3 {
		s.partitions = append(s.partitions, &simPartition{s: s, tp: tps(fmt.Sprint("t", i))[0]})
	}
	for i := range 5 { // more than ids: they run into each other
		c := &simClient{s: s, name: i, id: simID(i % simIDs)}
		s.clients = append(s.clients, c)
		s.after(s.upTo(time.Second), c.start)
	}
	s.after(0, s.injectFaults)
	return s, nil
}

// after schedules an event. Events that are due at the same time run in the order of these calls.
func (s *sim) after(d time.Duration, fn func()) {
	s.seq++
	e := simEvent{s.now.Add(d), s.seq, fn}
	at, _ := slices.BinarySearchFunc(s.queue, e, func(a, b simEvent) int {
		if c := a.at.Compare(b.at); c != 0 {
			return c
		}
		return a.seq - b.seq
	})
	s.queue = slices.Insert(s.queue, at, e)
}

func (s *sim) run(d time.Duration) {
	for end := s.now.Add(d); len(s.queue) > 0 && !s.queue[0].at.After(end); {
		e := s.queue[0]
		s.queue = s.queue[1:]
		s.now = e.at
		e.fn()
	}
}

func (s *sim) upTo(d time.Duration) time.Duration { return time.Duration(s.rng.Int64N(int64(d))) }

func (s *sim) chance(percent int) bool { return s.faults && s.rng.IntN(100) < percent }

func (s *sim) note(format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf("%9.3f ", float64(s.now.UnixMilli()%1_000_000_000)/1000)+fmt.Sprintf(format, args...))
}

// send carries a message: mostly soon, sometimes never, much later, or twice.
func (s *sim) send(fn func()) {
	if s.chance(20) {
		s.after(s.upTo(30*time.Second), fn)
		if s.chance(50) {
			return
		}
	}
	s.sendOnce(fn)
}

// sendOnce carries a message that cannot arrive after its sender has given up. The connection may break.
func (s *sim) sendOnce(fn func()) {
	if !s.chance(3) {
		s.after(s.upTo(20*time.Millisecond), fn)
	}
}

// injectFaults replaces leaders now and then.
func (s *sim) injectFaults() {
	if !s.faults {
		return
	}
	switch s.rng.IntN(10) {
	case 0: // an operator changes it; clients notice that when they connect the next time
		s.version = int16(s.rng.IntN(epochBump + 1))
		s.note("transaction.version is %d", s.version)
	case 1, 2, 3:
		s.coordinator.fail()
	default:
		s.partitions[s.rng.IntN(len(s.partitions))].fail()
	}
	s.after(s.upTo(8*time.Second), s.injectFaults)
}

// check compares what readers see with what clients were told.
func (s *sim) check() error {
	var errs []error
	seen := map[*simTxn]int{}
	for _, p := range s.partitions {
		errs = append(errs, p.check(func(t *simTxn) { seen[t]++ }))
	}
	for _, t := range s.txns {
		if n := seen[t]; n != 0 && n != t.records {
			errs = append(errs, fmt.Errorf("transaction %d of client %d: %d of %d records are visible", t.number, t.client, n, t.records))
		} else if t.told && t.commit != (n > 0) || !t.commit && n > 0 {
			errs = append(errs, fmt.Errorf("transaction %d of client %d: %d records are visible, commit=%t told=%t", t.number, t.client, n, t.commit, t.told))
		}
	}
	return errors.Join(append(errs, s.coordinator.check())...)
}

func simulate(seed uint64, f flaws) (*sim, error) {
	s, err := newSim(seed, f)
	if err != nil {
		return nil, err
	}
	s.run(simSpan)
	s.faults = false
	s.note("everything heals")
	s.run(simHealing)
	return s, s.check()
}

// TestSimulation runs many seeds. SIM_SEEDS=10000 sets their number, and SIM_SEED=7 traces one.
func TestSimulation(t *testing.T) {
	long.Search(t)
	first, count := fromEnv(t, "SIM_SEED", 0), fromEnv(t, "SIM_SEEDS", 60)
	one := os.Getenv("SIM_SEED") != ""
	if one {
		count = 1
	}
	committed, aborted := 0, 0
	for seed := first; seed < first+count; seed++ {
		s, err := simulate(seed, flaws{})
		if one {
			t.Log(strings.Join(s.log, "\n"))
		}
		require.NoError(t, err, "SIM_SEED=%d", seed)
		for _, tx := range s.txns {
			if tx.told && tx.commit {
				committed++
			} else if tx.told {
				aborted++
			}
		}
	}
	t.Logf("%d transactions were committed, %d aborted", committed, aborted)
	require.Greater(t, committed, 10*int(count), "clients get on in spite of everything")
}

func fromEnv(t *testing.T, name string, otherwise uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(text, 10, 64)
	require.NoError(t, err, name)
	return n
}

func TestTheSimulationSeesFaults(t *testing.T) {
	long.Search(t)
	for name, f := range map[string]flaws{"unverified": {unverified: true}, "late markers": {lateMarkers: true}, "hasty": {hasty: true}} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(300) {
				if _, err := simulate(seed, f); err != nil {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Error("nothing was found")
		})
	}
}

func TestTheSameSeedGivesTheSameRun(t *testing.T) {
	for seed := range uint64(5) {
		a, err := simulate(seed, flaws{})
		require.NoError(t, err)
		b, err := simulate(seed, flaws{})
		require.NoError(t, err)
		require.Equal(t, a.log, b.log)
	}
}
