package sim

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/record"
	"github.com/kbroker/kbroker/test/sim/wholenode"
)

// Random faults hardly ever reach the situations that some safeguards exist for. A drill leads the cluster there step by step.
// Its seed still chooses the nodes, the settings, the delays, the records and the bits. It ends like any other run: the faults
// heal, and all promises are checked.

// firstDrillSeed is where the seeds of the drills begin, so that a new drill changes no seed of another scenario.
const firstDrillSeed = 1_000_000

func drills() []scenario {
	return slices.Concat(electionDrills(), diskDrills(), detectionDrills(), followerDrills(), repairDrills(), metadataDrills(),
		copyDrills(), storageDrills(), directoryDrills(), shareDrills(), wholeNodeDrills(), pauseDrills())
}

func wholeNodeDrills() (all []scenario) {
	for _, d := range wholenode.Drills() {
		all = append(all, scenario{name: d.Name, wholeNodes: &d})
	}
	return all
}

// runWholeNodes runs a drill that has no use for a world, and returns one that holds only its outcome. It always has a trace,
// because the run may not be repeatable.
func runWholeNodes(s scenario, seed uint64) *world {
	outcome := s.wholeNodes.Run(seed, logged)
	return &world{scenario: s, violation: outcome.Violation, trace: &trace{lines: outcome.Trace}}
}

// With largeCluster nodes, the metadata quorum outlives any two replicas of a partition.
const smallCluster, largeCluster = 3, 5

// drill is the state of a script. The script runs in the main loop, and time passes only while it waits.
type drill struct {
	*world
	// a, b and c are the replicas of tp, and a is its preferred leader.
	a, b, c *node
	tp      model.TopicPartition
	stream  *stream
	// sent counts the records that were sent to the stream, and scrubs the scrubs that were begun.
	sent   int
	scrubs int64
}

func (w *world) runDrill() {
	defer func() {
		if p := recover(); p != nil && p != (runOver{}) {
			panic(p)
		}
	}()
	order := w.rng.Perm(len(w.nodes))
	d := &drill{world: w, a: w.nodes[order[0]], b: w.nodes[order[1]], c: w.nodes[order[2]]}
	d.tp.Topic = w.newName()
	for _, n := range w.nodes {
		w.ends = append(w.ends, n.restart)
	}
	d.await("all brokers have started", func() bool { return w.absentBroker() == "" })
	w.scenario.script(d)
}

// wait lets time pass. It unwinds the script once a promise is broken.
func (d *drill) wait(duration time.Duration) {
	d.run(d.after(duration))
	if d.violation != "" {
		panic(runOver{})
	}
}

// miss ends a script that has not reached its situation. The run goes on to its checks.
func (d *drill) miss() {
	d.note(nil, "the drill has missed its situation")
	panic(runOver{})
}

// awaitWithin lets time pass until something is true. The run fails if that takes longer than limit.
func (d *drill) awaitWithin(limit time.Duration, what string, done func() bool) {
	for end := d.now + limit; !done(); d.wait(5 * grain) {
		if d.now >= end {
			d.fail("it takes more than %s until %s", limit, what)
		}
	}
}

func (d *drill) await(what string, done func() bool) { d.awaitWithin(healTime, what, done) }

// do runs a client to its end.
func (d *drill) do(what string, program func(*client)) {
	c := d.spawn(what, program)
	d.await(fmt.Sprintf("the client %q has finished", what), func() bool { return c.done })
}

func (d *drill) replicas() []*node          { return []*node{d.a, d.b, d.c} }
func (d *drill) state() *metadata.Partition { return d.image.Partition(d.tp) }

// createTopic creates tp on some nodes.
func (d *drill) createTopic(on []*node, configs ...string) {
	topic := newTopic(d.tp.Topic, -1, -1, configs...)
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{}}
	for _, n := range on {
		topic.ReplicaAssignment[0].Replicas = append(topic.ReplicaAssignment[0].Replicas, n.id)
	}
	d.do("create the topic", func(c *client) { c.createTopics(topic) })
	d.settle()
}

// createStream creates tp on a, b and c, and checks it as a stream. Its segments roll only if the configs say so.
func (d *drill) createStream(configs ...string) {
	d.stream = d.newStream(d.tp.Topic, 0)
	if !slices.Contains(configs, shortSegments) {
		configs = append(configs, plainTopic)
	}
	d.createTopic(d.replicas(), configs...)
}

const (
	// shortSegments lets roll end a segment.
	shortSegments = "segment.ms=2000"
	// leaderSuffices lets a leader commit alone.
	leaderSuffices = "min.insync.replicas=1"
)

// roll waits until the next record begins a segment.
func (d *drill) roll() { d.wait(2100 * time.Millisecond) }

// settle waits until all nodes run, and all replicas of tp are in sync and have committed everything. Then a leads.
func (d *drill) settle() {
	d.await("the replicas are in sync", func() bool {
		return d.absentBroker() == "" && d.unhealedPartition() == "" && d.unreadable(d.tp, d.state().Replicas) == ""
	})
	for end := d.now + healTime; d.state().Leader != d.a.id; d.wait(time.Second) {
		d.electPreferred(nil)
		if d.now >= end {
			d.fail("%s does not go back to its preferred leader", d.tp)
		}
	}
}

// write has a few batches of the stream acknowledged.
func (d *drill) write() { d.writeBatches(3+d.rng.IntN(3), 3) }

// writeBatches has batches of up to size records acknowledged. A batch that fails is not repeated, but replaced.
func (d *drill) writeBatches(count, size int) {
	d.do("producer", func(c *client) {
		to := c.toLeader(d.tp)
		for range count {
			c.must(c.retry(func() error { return d.produce(c, to, 1+d.rng.IntN(size)) }))
		}
	})
}

func (d *drill) produce(c *client, to *route, records int) error {
	first := d.sent
	d.sent += records
	resp, err := send(c, to, d.stream.request(record.Options{}, -1, confirmedKey, first, d.sent), produceCode)
	if err != nil {
		return err
	}
	for i := range records {
		offset := resp.Topics[0].Partitions[0].BaseOffset + int64(i)
		d.stream.promise(consumed{offset: offset, key: confirmedKey, value: fmt.Sprint(first + i)}, "acknowledged")
	}
	return nil
}

// writeSegments fills some segments of a stream with shortSegments. The last one stays active.
func (d *drill) writeSegments(count int) {
	for i := range count {
		if i > 0 {
			d.roll()
		}
		d.write()
	}
}

// read asks one node for each promised record, until the record is the first that it gets.
func (d *drill) read(n *node) {
	d.do(fmt.Sprint("consumer of node ", n.id), func(c *client) {
		for _, want := range d.stream.known[d.stream.start:] {
			for want != (consumed{}) && !d.serves(c, n, want) {
				c.pause(time.Second)
			}
		}
	})
}

func (d *drill) serves(c *client, n *node, want consumed) bool {
	got := d.fetch(c, n, want.offset, readUncommitted).records
	if len(got) > 0 && got[0] != want {
		d.fail("%s: node %d serves %v instead of %v", d.tp, n.id, got[0], want)
	}
	return len(got) > 0
}

// fetch is one request of a consumer that stays with one node. The span is empty after an error.
func (d *drill) fetch(c *client, n *node, offset int64, isolation int8) span {
	s := span{from: offset, to: offset}
	if resp, err := send(c, &route{node: n.id}, fetchRequest(d.tp, offset, isolation), d.screenDamage); err == nil {
		c.must(s.addResponse(resp))
	}
	return s
}

// stop shuts nodes down one after the other.
func (d *drill) stop(nodes ...*node) {
	for _, n := range nodes {
		n.shutDown()
		d.await(fmt.Sprintf("node %d has stopped", n.id), func() bool { return n.life == nil })
	}
}

// start starts nodes, and waits until their brokers serve.
func (d *drill) start(nodes ...*node) {
	for _, n := range nodes {
		n.restart()
	}
	for _, n := range nodes {
		d.await(fmt.Sprintf("broker %d serves", n.id), func() bool {
			b := d.image.Broker(n.id)
			return b != nil && b.Eligible() && slices.Contains(n.sinceLoss[max(0, len(n.sinceLoss)-1):], b.Process) &&
				b.Epoch == n.life.data.broker.Epoch()
		})
	}
}

// shuffled returns nodes in a random order.
func (d *drill) shuffled(nodes ...*node) []*node {
	nodes = slices.Clone(nodes)
	d.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes
}

// stall keeps one kind of a node's requests back until resume is called or the drill ends. Repairs use Fetch too.
func (d *drill) stall(n *node, key kmsg.Key) (resume func()) {
	resume = sync.OnceFunc(d.net.stall(connection{n.id, int16(key)}))
	d.ends = append(d.ends, resume)
	return resume
}

func (d *drill) awaitLeader(candidates ...*node) {
	d.await("the partition has its next leader", func() bool {
		return slices.ContainsFunc(candidates, func(n *node) bool { return n.id == d.state().Leader })
	})
}

// deposeUnnoticed gives the partition another leader, and keeps that from a until the drill ends.
func (d *drill) deposeUnnoticed() {
	l := d.a.life
	if active, _ := l.control.quorum.Leader(); active == d.a.id || d.state().Leader != d.a.id {
		d.miss() // the active controller does not depose its own broker
	}
	l.outdated = true
	d.ends = append(d.ends, func() { l.outdated = false })
	d.stall(d.a, kmsg.BrokerHeartbeat)
	d.awaitLeader(d.b, d.c)
}

// diverge leaves a with records that nobody else has, and the others with fewer committed records at those offsets. Each of
// these is a batch of its own. a is down afterwards, and cannot fetch when it returns, until resume is called.
func (d *drill) diverge() (resume func()) { return d.divergeBy(d.a.kill) }

// divergeBy is diverge with another way to take a down.
func (d *drill) divergeBy(takeDown func()) (resume func()) {
	resumeB, resumeC := d.stall(d.b, kmsg.Fetch), d.stall(d.c, kmsg.Fetch)
	for i := range 12 {
		req := d.stream.request(record.Options{}, 1, carelessKey, i, i+1)
		d.net.request(nil, d.a.id, clientTimeout, req, func(kmsg.Response, error) {})
		d.wait(5 * grain)
	}
	takeDown()
	resume = d.stall(d.a, kmsg.Fetch)
	resumeB()
	resumeC()
	d.awaitLeader(d.b, d.c)
	d.writeBatches(3, 1)
	return resume
}
