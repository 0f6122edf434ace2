package clients

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
	"github.com/kbroker/kbroker/internal/metadata"
)

var seeds = flag.Uint64("client-seeds", 3000, "how many histories of clients are explored")

var partition = model.PartitionID{Topic: model.UUID{1}}

const (
	keys = 12
	// stepMs is the time that one step takes, and retentionMs is delete.retention.ms.
	stepMs      = 20
	retentionMs = 60_000
)

// world is one partition on two brokers with real trackers, a controller, and consumers that keep a copy and their own offset.
// Either broker serves, as with follower fetching. A tier is one more copy that is compacted at its own time, so it adds nothing.
type world struct {
	t         *testing.T
	rng       *rand.Rand
	nowMs     int64
	cfg       config.Topic
	log       []entry
	img       *metadata.Image
	removal   metadata.Removal
	brokers   [2]*modelBroker
	consumers []*consumer
	// cleanUpTo is how far each replica has compacted. sent are the notes on their way to the controller.
	cleanUpTo [2]int64
	sent      []reading.Note
}

// entry is a tombstone if its value is 0.
type entry struct {
	key, value int
	gone       [2]bool
}

type modelBroker struct {
	*Tracker
	Partition
	img *metadata.Image
}

type consumer struct {
	Client
	broker int
	offset int64
	values [keys]int
	// stubborn asks for the same offset again after a refusal.
	stubborn bool
	beganMs  int64
	// overdue is set once it has fetched below a release after more than retentionMs, so that Kafka promises it nothing.
	overdue bool
	// restarts has the released offset at each time that it has started over.
	restarts []int64
	// told is set if a broker has reported it since it began, even if a crash has then lost the report.
	told bool
}

func newWorld(t *testing.T, seed uint64, reset bool, ids ...string) *world {
	w := &world{t: t, rng: rand.New(rand.NewPCG(seed, 0)), nowMs: 1, img: metadata.Empty()}
	if reset {
		w.cfg.ResetClients = []string{"*"}
	}
	w.apply(&metadata.TopicRecord{Name: "t", ID: partition.Topic},
		&metadata.PartitionRecord{TopicID: partition.Topic, State: metadata.Partition{Replicas: []int32{0}, ISR: []int32{0},
			Incarnations: []int64{1}, Directories: []model.UUID{{}}}}, &metadata.RemovalRecord{ID: partition})
	for i := range w.brokers {
		w.brokers[i] = &modelBroker{Tracker: NewTracker(func() {}), img: w.img}
	}
	for i, id := range ids {
		w.consumers = append(w.consumers, &consumer{Client: Client{ID: id, Host: "h", Port: fmt.Sprint(-i)}})
	}
	return w
}

func (w *world) apply(records ...metadata.Record) {
	var err error
	w.img, _, err = w.img.Apply(records)
	require.NoError(w.t, err)
}

func (w *world) learn(i int) { w.brokers[i].img = w.img }

func (w *world) write(int) {
	for range 4 {
		w.log = append(w.log, entry{key: w.rng.IntN(keys), value: (len(w.log) + 1) * min(w.rng.IntN(3), 1)})
	}
}

// clean compacts a replica. The first one announces the delete horizons.
func (w *world) clean(i int) {
	var seen [keys]bool
	var end int64
	for at := int64(len(w.log)) - 1; at >= 0; at-- {
		e := &w.log[at]
		e.gone[i] = e.gone[i] || seen[e.key] || e.value == 0 && at < w.brokers[i].img.Removal(partition).Below
		if seen[e.key] = true; e.value == 0 {
			end = max(end, at+1)
		}
	}
	if w.cleanUpTo[i] = int64(len(w.log)); i == 0 && end > w.removal.CompactedBelow() {
		w.removal.Upcoming = append(slices.Clone(w.removal.Upcoming), coord.Run{End: end, DueMs: w.nowMs + retentionMs})
		w.apply(&metadata.RemovalRecord{ID: partition, Removal: w.removal})
		w.learn(0)
		w.learn(1)
	}
}

// release assumes that the values were visible until now, as a new leader does.
func (w *world) release(int) {
	r := &w.removal
	if end, _, _ := coord.DueEnd(r.Upcoming, r.Below, min(w.cleanUpTo[0], w.cleanUpTo[1]), w.nowMs); end > r.Below {
		r.Below, r.ReleasedMs, r.ExposedMs, r.Upcoming = end, w.nowMs, w.nowMs, coord.Above(r.Upcoming, end)
		w.apply(&metadata.RemovalRecord{ID: partition, Removal: *r})
	}
}

func (w *world) send(i int) {
	w.brokers[i].NoteStops(w.nowMs)
	due, _, _ := w.brokers[i].Outbox.Take(w.nowMs)
	w.sent = append(w.sent, due...)
}

func (w *world) deliver(int) {
	if len(w.sent) > 0 {
		i := w.rng.IntN(len(w.sent))
		w.apply(&metadata.ReaderNoteRecord{Note: w.img.ReaderNote(w.sent[i].Key).Merge(w.sent[i])})
		w.sent = slices.Delete(w.sent, i, i+1)
	}
}

// pass lets so much time go by that all notes arrive.
func (w *world) pass(ms int64) {
	w.nowMs += ms
	w.send(0)
	w.send(1)
	for len(w.sent) > 0 {
		w.deliver(0)
	}
	w.learn(0)
	w.learn(1)
}

// elect moves the consumers to a broker, which they reach within strangersMs.
func (w *world) elect(i int) {
	for j, b := range w.brokers {
		w.learn(j)
		b.ExpectStrangers(w.nowMs)
	}
	for _, c := range w.consumers {
		if c.broker, c.Port = i, c.Port+"'"; c.offset > 0 {
			w.fetch(c)
		}
	}
}

func (w *world) crash(i int) {
	w.brokers[i] = &modelBroker{Tracker: NewTracker(func() {})}
	w.elect(w.rng.IntN(2))
}

func (w *world) judge(c *consumer) Verdict {
	b := w.brokers[c.broker]
	f := &Fetch{Client: c.Client, Partition: partition, Offset: c.offset, Arrival: true, EpochEnd: -1,
		Image: b.img, Config: &w.cfg, NowMs: w.nowMs, End: int64(len(w.log))}
	verdict := b.Judge(&b.Partition, f)
	if verdict == Serve {
		b.Served(&b.Partition, f)
	}
	return verdict
}

func (w *world) fetch(c *consumer) {
	if c.offset == 0 {
		c.beganMs, c.told = w.nowMs, false
	}
	c.overdue = c.overdue || c.offset < w.removal.Below && w.nowMs-c.beganMs >= retentionMs
	switch verdict := w.judge(c); {
	case verdict == Refuse && !c.stubborn:
		c.offset, c.values, c.restarts = 0, [keys]int{}, append(c.restarts, w.removal.Below)
	case verdict == Serve:
		for end := min(c.offset+3, int64(len(w.log))); c.offset < end; c.offset++ {
			if e := w.log[c.offset]; !e.gone[c.broker] {
				c.values[e.key] = e.value
			}
		}
	}
	if known := w.brokers[c.broker].clients[reading.Client(c.ID, c.Host)]; known != nil {
		c.told = c.told || known.note.Miss.Grade != reading.None
	}
}

func (w *world) note(c *consumer) reading.Note {
	return w.img.ReaderNote(reading.Key{PartitionID: partition, Reader: reading.Client(c.ID, c.Host)})
}

// run takes random steps. Each history leaves out some kinds and favors others.
func (w *world) run(further ...func(int)) {
	fetch := func(j int) { w.fetch(w.consumers[j]) }
	catchUp := func(j int) {
		for range len(w.log) / 3 {
			fetch(j)
		}
	}
	age := func(i int) {
		w.release(0)
		w.pass(retentionMs / 2)
		w.clean(i)
	}
	kinds := []func(int){w.write, w.write, fetch, age, age}
	for _, kind := range append(further, fetch, catchUp, w.clean, w.release, w.learn, w.send, w.deliver, w.elect,
		func(j int) { w.consumers[j].Port += "'" },
		func(j int) { w.pass(QuickRead.Milliseconds()); w.consumers[j].broker ^= 1 }) {
		kinds = append(kinds, slices.Repeat([]func(int){kind}, []int{0, 1, 4}[w.rng.IntN(3)])...)
	}
	for range w.rng.IntN(200) {
		w.nowMs += stepMs
		kinds[w.rng.IntN(len(kinds))](w.rng.IntN(2))
	}
}

// finish reports whether a consumer reaches the end with the topic's state. It fails the test if it does not get there.
func (w *world) finish(c *consumer, disturb func()) bool {
	for tries, end := 0, len(w.log); c.offset < int64(end); tries++ {
		require.Less(w.t, tries, 2*end+20, "the consumer is caught in a loop")
		w.fetch(c)
		w.pass(stepMs)
		disturb()
	}
	w.pass(stepMs)
	var values [keys]int
	for _, e := range w.log {
		values[e.key] = e.value
	}
	return c.values == values
}

func TestClientsEndWithTheTopicsStateOrAreReported(t *testing.T) {
	var wrong, rebuilt, quiet int
	for seed := range *seeds {
		w, crashes := newWorld(t, seed, seed%2 == 0, "a", "b"), seed%3 == 0
		w.consumers[1].stubborn = seed%8 == 0
		if crashes {
			w.run(w.crash)
		} else {
			w.run()
		}
		for _, c := range w.consumers {
			right := w.finish(c, func() {})
			switch grade := w.note(c).Miss.Grade; {
			case !right:
				wrong++
				require.True(t, grade != reading.None || crashes && c.told, "seed %d: a wrong copy is not reported", seed)
			case !c.overdue && !c.stubborn && !crashes:
				quiet++
				require.LessOrEqual(t, grade, reading.Possible, "seed %d: a false alarm", seed)
			case len(c.restarts) > 0:
				rebuilt++
			}
			require.Len(t, slices.Compact(slices.Clone(c.restarts)), len(c.restarts), "seed %d: two restarts for one release", seed)
		}
	}
	require.Greater(t, min(wrong, rebuilt, quiet), int(*seeds/50), "too tame: %d wrong, %d rebuilt, %d quiet", wrong, rebuilt, quiet)
}

// The serving broker crashes after every Fetch, the address alternates, and a twin with the same id keeps reading from the start.
func TestNoClientIsCaughtInALoop(t *testing.T) {
	for seed := range *seeds / 5 {
		w := newWorld(t, seed, true, "same", "same")
		w.run(w.crash)
		c, twin := w.consumers[0], w.consumers[1]
		c.restarts = nil
		w.pass(stepMs)
		w.finish(c, func() {
			if c.Host = []string{"h", "nat"}[w.rng.IntN(2)]; seed%2 == 0 {
				twin.offset = int64(w.rng.IntN(2) * len(w.log))
				w.fetch(twin)
			}
			w.crash(c.broker)
		})
		require.LessOrEqual(t, len(c.restarts), 2, "seed %d: more than one restart for each address", seed)
	}
}

// C5
func TestReaderThatIsSlowerThanTheRetentionGetsThrough(t *testing.T) {
	w := newWorld(t, 1, true, "slow")
	for range 20 {
		w.write(0)
	}
	c := w.consumers[0]
	w.clean(0)
	w.finish(c, func() {
		w.log = append(w.log, entry{})
		w.clean(0)
		w.clean(1)
		w.pass(retentionMs / 4)
		w.release(0)
	})
	require.Empty(t, c.restarts)
	require.Equal(t, reading.Stale, w.note(c).Miss.Grade)
}

func releasedWorld(t *testing.T) (*world, *consumer) {
	w := newWorld(t, 1, true, "a")
	w.apply(&metadata.RemovalRecord{ID: partition, Removal: metadata.Removal{Below: 10, ReleasedMs: 1}})
	w.pass(1)
	return w, w.consumers[0]
}

// C3
func TestClientIsServedAndReportedIfItsRefusalCannotBeStored(t *testing.T) {
	w, c := releasedWorld(t)
	c.offset = 5
	require.Equal(t, Wait, w.judge(c))
	w.nowMs += maxWaitMs
	require.Equal(t, Serve, w.judge(c))
	w.pass(1)
	require.Equal(t, []any{Serve, reading.Stale}, []any{w.judge(c), w.note(c).Miss.Grade})
}

func TestQuickReadsCostOnlyTheirStopAndBoundedMemory(t *testing.T) {
	w, c := releasedWorld(t)
	for i := range maxOfPartition + 10 {
		for c.ID, c.offset = fmt.Sprint(i), 0; c.offset <= 10; c.offset += 5 {
			require.Equal(t, Serve, w.judge(c))
		}
	}
	b := w.brokers[0]
	require.Zero(t, testing.AllocsPerRun(10, func() { w.judge(c) }))
	w.pass(stoppedAfterMs - 1)
	require.Zero(t, w.img.ReaderNoteCount())
	w.pass(watchMs + 1)
	w.judge(c)
	require.Equal(t, []any{maxOfPartition, maxOfPartition, false}, []any{w.img.ReaderNoteCount(), len(b.clients), b.IsWatching()})
	b.Forget(&b.Partition)
	require.Zero(t, b.remembered.Load())
}

func TestElectionDoesNotExcuseAKnownReadThatIsTooSlow(t *testing.T) {
	w := newWorld(t, 1, false, "slow-global-consumer")
	for round := range 2 {
		for range 10 {
			w.write(0)
		}
		w.clean(0)
		if w.clean(1); round == 0 {
			w.fetch(w.consumers[0])
		}
	}
	w.pass(retentionMs)
	w.release(0)
	w.elect(1)
	w.pass(stepMs)
	require.Equal(t, reading.Skipped, w.note(w.consumers[0]).Miss.Grade)
}

// The floor of a finished read says nothing about the next one, which no broker may have written down.
func TestElectionExcusesANewReadOfAClientWhoseSlowReadHasFinished(t *testing.T) {
	w := newWorld(t, 1, false, "cache")
	c := w.consumers[0]
	for round := range 2 {
		for range 10 {
			w.write(0)
		}
		w.clean(0)
		if w.clean(1); round == 0 {
			require.True(t, w.finish(c, func() { w.pass(QuickRead.Milliseconds()) }))
			w.fetch(c)
		}
	}
	w.pass(retentionMs)
	w.release(0)
	w.pass(stepMs)
	c.offset = 0
	w.fetch(c)
	w.elect(1)
	w.send(1)
	w.deliver(0)
	require.Equal(t, reading.Possible, w.note(c).Miss.Grade)
}
