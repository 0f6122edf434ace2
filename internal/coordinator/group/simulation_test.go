package group

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/group/consumer"
	"github.com/kbroker/kbroker/internal/coordinator/group/kind"
	"github.com/kbroker/kbroker/internal/coordinator/group/modern"
	"github.com/kbroker/kbroker/internal/coordinator/group/streams"
	"github.com/kbroker/kbroker/test/long"
)

const (
	simTick      = time.Second // Every client sends one request per tick.
	simSession   = 6 * time.Second
	simRebalance = 4 * time.Second
	// simBound is the time without faults after which all work must have an owner: the refresh of regular expressions, which
	// is longer than a session here, the assignment interval, and the requests that move a partition between classic members.
	simBound = 10*time.Second + time.Second + 9*simTick
)

// world runs one shard and the clients of group g in one goroutine, from a seed. It stands in for the runtime, so that it
// can fail an append after any batch.
type world struct {
	*cluster
	t       *testing.T
	rng     *rand.Rand
	now     time.Time
	shard   *shard
	log     []loggedRecord
	end     int64
	newID   func(string) string
	clients []*simClient
	faulty  bool
	// seen counts events, to show that the runs are not trivial.
	seen map[string]int
}

type loggedRecord struct {
	coordinator.Record
	offset int64
}

// simClient is the state of a member, as the member sees it.
type simClient struct {
	step         func(*world, *simClient)
	id, instance string
	epoch        int32
	topics       []string
	// told is the last assignment. owned lags behind it while the client revokes.
	told, owned  []model.PartitionID
	stalledUntil time.Time
	byRegex      bool
	upToDate     bool // The coordinator knows the subscription, and no answer was lost.
	parked       bool
	joined       *kmsg.JoinGroupResponse // until the SyncGroup is sent
	thread       streamsThread
}

func (w *world) fault(oneIn int) bool { return w.faulty && w.rng.IntN(oneIn) == 0 }

// run does with a result what the runtime does.
func (w *world) run(r coordinator.Result) (err error) {
	if len(r.Records) > 0 && !r.SkipReplay && w.fault(15) {
		written := 0
		if firstTarget := slices.IndexFunc(r.Records, func(r coordinator.Record) bool { return r.Key[1] == 7 || r.Key[1] == 21 }); r.Split && firstTarget >= 0 &&
			!slices.ContainsFunc(r.Records, func(r coordinator.Record) bool { return r.Value == nil }) {
			written = firstTarget + w.rng.IntN(len(r.Records)-firstTarget)
			w.seen["partial append"]++
		}
		r.Records, err = r.Records[:written], kerr.NotEnoughReplicas
	}
	before := w.shard.find("g")
	for _, record := range r.Records {
		if !r.SkipReplay {
			require.NoError(w.t, w.shard.Replay(coordinator.Position{Offset: w.end}, record))
		}
		w.log = append(w.log, loggedRecord{record, w.end})
		w.end++
	}
	if after := w.shard.find("g"); before != nil && after != nil && before != after && !after.IsEmpty() {
		w.seen["conversion to "+after.Listing().GroupType]++
	}
	if r.Then != nil {
		w.run(r.Then(w.now, err))
	}
	return err
}

// compact removes random records that a cleaner could remove: superseded ones, and tombstones that hide nothing.
func (w *world) compact() {
	newest, kept, eagerness := map[string]int64{}, map[string]bool{}, w.rng.IntN(5)
	for _, r := range w.log {
		newest[string(r.Key)] = r.offset
	}
	w.log = slices.DeleteFunc(w.log, func(r loggedRecord) bool {
		key := string(r.Key)
		remove := (r.offset < newest[key] || r.Value == nil && !kept[key]) && w.rng.IntN(4) < eagerness
		kept[key] = kept[key] || !remove
		return remove
	})
}

func (w *world) load() *shard {
	s := w.bareShard()
	s.env.NewMemberID = w.newID
	for _, r := range w.log {
		require.NoError(w.t, s.Replay(coordinator.Position{Offset: r.offset}, r.Record))
	}
	return s
}

// failOver compacts the log and moves the group to a new shard, which must find the same state (modern.N1, modern.N2).
func (w *world) failOver() {
	w.compact()
	next := w.load()
	require.Equal(w.t, w.shard.dumpModern(), next.dumpModern())
	w.shard.consistent(w.t)
	w.shard.Unloaded()
	w.shard = next
	w.run(next.Loaded(w.now))
	next.consistent(w.t)
}

// dumpModern prints the offsets of g and, unless it is a classic group, its replicated state.
func (s *shard) dumpModern() string {
	state := []any{s.dumpOffsets("g")}
	if described, ok := s.consumer.Describe("g"); ok {
		g := s.consumer.(*consumer.Groups).Table["g"]
		state = append(state, described, g.Members, g.Tombstones(), g.Subscribes("t"), g.Subscribes("u"), g.Subscribes("v"))
	}
	if described, ok := s.streams.Describe("g", false); ok {
		for i := range described.Members {
			described.Members[i].TaskEndOffsets = nil // Reported offsets are not replicated.
		}
		state = append(state, described, s.streams.(*streams.Groups).Table["g"].Members)
	}
	out, err := json.Marshal(state)
	if err != nil {
		panic(err)
	}
	return string(out)
}

func (w *world) isMember(id string) bool {
	if g := w.shard.consumer.(*consumer.Groups).Table["g"]; g != nil {
		return g.Members[id] != nil
	}
	g := w.shard.classic.Snapshot("g")
	return g != nil && slices.ContainsFunc(g.Members, func(m kind.ClassicMember) bool { return m.ID == id })
}

// owners checks modern.N3 on what the clients believe. A client that the coordinator has removed is fenced and owns nothing.
func (w *world) owners() map[model.PartitionID]*simClient {
	owners := map[model.PartitionID]*simClient{}
	for _, c := range w.clients {
		if !w.isMember(c.id) {
			c.owned, c.told = nil, nil
		}
		for _, p := range c.owned {
			if other := owners[p]; other != nil && w.image.Load().TopicByID(p.Topic) != nil {
				w.t.Fatalf("%v belongs to %s and %s\n%s", p, other.id, c.id, w.shard.dumpModern())
			}
			owners[p] = c
		}
	}
	return owners
}

func (w *world) partitionsOf(topics ...string) (out []model.PartitionID) {
	for _, name := range topics {
		t := w.image.Load().Topic(name)
		for i := range t.Partitions {
			out = append(out, model.PartitionID{Topic: t.ID, Partition: int32(i)})
		}
	}
	return out
}

func (w *world) someTopics() []string {
	return [][]string{{"t"}, {"t"}, {"t", "u"}, {"u", "v"}}[w.rng.IntN(4)]
}

// disturb makes one random change to the clients, the topics or the coordinator.
func (w *world) disturb(newClient func(*world) *simClient) {
	if len(w.clients) <= w.rng.IntN(5) {
		w.clients = append(w.clients, newClient(w))
	}
	at := w.rng.IntN(len(w.clients))
	switch c := w.clients[at]; w.rng.IntN(12) {
	case 0, 1, 2:
		if w.rng.IntN(3) > 0 { // Otherwise it crashes.
			c.epoch = modern.LeaveEpoch
			c.step(w, c)
		}
		w.clients = slices.Delete(w.clients, at, at+1)
	case 3, 4:
		if c.instance != "" {
			c.epoch = modern.StaticLeaveEpoch
			c.step(w, c)
			w.clients[at] = &simClient{step: c.step, id: w.newID("m"), instance: c.instance, topics: c.topics, thread: c.thread}
		}
	case 5:
		c.stalledUntil = w.now.Add(time.Duration(w.rng.IntN(9)) * time.Second)
	case 6:
		c.topics, c.byRegex, c.upToDate = w.someTopics(), w.rng.IntN(2) == 0, false
	case 7:
		t := w.image.Load().Topic(w.someTopics()[0])
		d := w.apply(topicRecords(t.Name, t.ID, int32(len(t.Partitions)), int32(len(t.Partitions))+1)...)
		if w.rng.IntN(4) == 0 {
			d = w.recreateTopic(t.Name, topicID(w.newID(t.Name)))
		}
		w.run(w.shard.ImageChanged(d, w.now))
		for _, c := range w.clients { // Classic clients notice this through their metadata, and join again.
			c.upToDate = c.upToDate && !strings.HasPrefix(c.id, "classic")
		}
	}
}

func (w *world) tick() {
	w.now = w.now.Add(simTick)
	for timer := w.shard.env.Timers.Pop(w.now); timer != nil; timer = w.shard.env.Timers.Pop(w.now) {
		w.run(timer.Fire(w.now))
	}
	w.owners()
	for _, i := range w.rng.Perm(len(w.clients)) {
		if c := w.clients[i]; !w.faulty || w.now.After(c.stalledUntil) {
			c.step(w, c)
			w.owners()
		}
		if w.fault(20) {
			w.failOver()
		}
	}
}

// simulate alternates between faults and calm. SIM_SEEDS sets the number of runs.
func simulate(t *testing.T, newClient func(*world) *simClient, checkSettled func(*world)) map[string]int {
	seeds, _ := strconv.Atoi(os.Getenv("SIM_SEEDS"))
	seen := map[string]int{}
	for seed := range uint64(cmp.Or(seeds, 12)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &world{cluster: newCluster(), t: t, rng: rand.New(rand.NewPCG(seed, 848)), now: time.Unix(1e9, 0), newID: numbered(), seen: seen}
			cfg := w.config.Load()
			cfg.Groups.MaxSize, cfg.Groups.InitialRebalanceDelay, cfg.ConsumerGroups.SessionTimeout = 100, 0, simSession
			cfg.ConsumerGroups.MigrationPolicy = []string{"bidirectional", "bidirectional", "upgrade"}[seed%3]
			cfg.StreamsGroups.SessionTimeout, cfg.StreamsGroups.Standbys = simSession, 1
			w.shard = w.load()
			w.run(w.shard.Loaded(w.now))
			for range 4 {
				for w.faulty = true; w.rng.IntN(30) > 0; w.tick() {
					w.disturb(newClient)
				}
				w.faulty = false
				for range simBound / simTick {
					w.tick()
				}
				checkSettled(w)
				w.failOver()
			}
		})
	}
	return seen
}

// Members of both protocols come, go, crash, stall, lose answers and repeat requests. Topics change, appends fail, and the
// coordinator moves over a randomly compacted log (modern.N1-N3, modern.N5-N7).
func TestConsumerGroupSimulation(t *testing.T) {
	long.Test(t)
	seen := simulate(t, func(w *world) *simClient {
		if w.rng.IntN(5) < 2 {
			return &simClient{step: (*world).stepClassic, topics: w.someTopics()}
		}
		return &simClient{step: (*world).stepConsumer, id: w.newID("m"), instance: []string{"", w.newID("i")}[w.rng.IntN(2)], topics: w.someTopics()}
	}, func(w *world) {
		owners := w.owners()
		for _, c := range w.clients {
			require.Equal(w.t, "Stable", w.shard.find("g").Listing().GroupState)
			for _, p := range w.partitionsOf(c.topics...) {
				if owners[p] == nil || !slices.Contains(w.partitionsOf(owners[p].topics...), p) {
					w.t.Fatalf("no subscriber owns %v\n%s", p, w.shard.dumpModern())
				}
			}
		}
	})
	for _, event := range []string{"conversion to classic", "conversion to consumer", "partial append", "commit with an older epoch"} {
		require.Positive(t, seen[event], event)
	}
}
