package sim

import (
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/protocol/private"
)

// fault strikes a running node and returns the function that ends it, or nil if there is nothing to end.
type fault func(n *node) (end func())

// faultPlan says which faults strike in a run, and how often.
type faultPlan struct {
	// faults holds each fault as many times as its weight.
	faults []fault
	// faultGap is the longest time between two faults, faultLength the longest that one lasts.
	faultGap, faultLength time.Duration
	// powerFails is set if a crash may destroy promised records on its node.
	powerFails bool
	// malice is how many of a thousand critical moments are followed by a fault.
	malice int
	// ends holds the functions that end the faults so far. Each acts only once.
	ends []func()
	// unregistered is set once the operator has removed a broker, and givenUp once an election has gone without such a one.
	unregistered, givenUp bool
	// withoutCheckpoints has the directories that have lost their checkpoints, as they were then.
	withoutCheckpoints []*lostCheckpoints
	// damagingMetadata is set during a course of damageMetadata.
	damagingMetadata bool
	// safe is set once no more faults strike.
	safe bool
	// faultCounts says how many faults were drawn and skipped.
	faultCounts faultCounts
}

// faultKind is a fault and its usual weight.
type faultKind struct {
	weight int
	strike fault
}

// faultKinds lists all faults. One that destroys records asks mayLoseRecords first, and acts inside node.destroy.
func (w *world) faultKinds() []faultKind {
	return []faultKind{
		{4, w.crash},
		{2, w.freeze},
		{1, w.shutDown},
		{4, w.cutLinks},
		{3, w.stallConnection},
		{1, w.slowDisk},
		{1, w.crowdData},
		{1, w.crowdMetadata},
		{2, w.reassign},
		{1, w.electPreferred},
		{1, w.changeMinISR},
		{1, w.unregister},
		{1, w.toggleELR},
	}
}

// drawFaults leaves some kinds of faults out and makes others frequent. Such lopsided runs reach states that an even mix
// hardly ever does (swarm testing).
func (w *world) drawFaults() {
	for _, f := range w.faultKinds() {
		w.faults = append(w.faults, slices.Repeat([]fault{f.strike}, pick(w, 0, f.weight, f.weight, 10))...)
	}
	w.faults = append(w.faults, w.crash)
	w.faultGap, w.faultLength = w.between(time.Second, 6*time.Second), w.between(time.Second, 10*time.Second)
	w.powerFails = w.chance(500) && !w.scenario.unreplicated && !w.scenario.damaging && !w.scenario.synced || w.scenario.lossy
	w.malice = w.rng.IntN(400)
}

// strikeFaults strikes random nodes until it is safe. Faults overlap.
func (w *world) strikeFaults() {
	if !w.safe {
		w.strike(pick(w, w.faults...), pick(w, w.nodes...))
		w.schedule(nil, w.between(0, w.faultGap), w.strikeFaults)
	}
}

// provoke may strike a node in the next moments. Most rules of the protocols matter only right after a change.
func (w *world) provoke(id int32) {
	if id > 0 && w.chance(w.malice) {
		w.schedule(nil, w.between(0, 300*time.Millisecond), func() { w.strike(pick(w, w.faults...), w.node(id)) })
	}
}

// provokeISRChange may delay a leader's proposal while the newest member of the proposed ISR falls behind.
func (w *world) provokeISRChange(req *kmsg.AlterPartitionRequest) {
	isr := req.Topics[0].Partitions[0].NewEpochISR
	if len(isr) < 2 || !w.chance(w.malice/2) {
		return
	}
	for _, c := range []connection{{req.BrokerID, req.Key()}, {isr[len(isr)-1].BrokerID, int16(kmsg.Fetch)}} {
		w.strike(func(*node) func() { return w.net.stall(c) }, w.node(c.from))
	}
}

func (w *world) strike(f fault, n *node) {
	if w.safe || w.scenario.script != nil {
		return
	}
	w.faultCounts.Drawn++
	if n.life == nil || n.life.stopped || n.life.leaving {
		w.faultCounts.skip("the node was down, frozen or stopping")
		return
	}
	if end := f(n); end != nil {
		end = sync.OnceFunc(end)
		w.ends = append(w.ends, end)
		w.schedule(nil, w.between(0, w.faultLength), end)
	}
}

// crash kills a process, which loses nothing, or cuts its power, which loses what was not synced. The controller cannot tell
// the two apart. So in a run with power failures only one node at a time goes down; in other runs any number may.
func (w *world) crash(n *node) func() {
	if w.scenario.synced && w.chance(700) { // it costs no promised record, so the other nodes do not matter
		n.losePower(w.rng.IntN(101))
		return n.restart
	}
	if !w.powerFails {
		n.kill()
		return n.restart
	}
	if !w.mayLoseRecords(n) {
		w.faultCounts.skip("a power failure might have destroyed the last copy of a record")
		return nil
	}
	n.losePower(w.rng.IntN(101))
	if w.chance(200) {
		w.note(n, "gets a new disk")
		n.destroy(func() { n.data = newDisk(logDir) })
	}
	return n.restart
}

// freeze is SIGSTOP and SIGCONT.
func (w *world) freeze(n *node) func() {
	l := n.life
	l.stopped = true
	w.note(n, "is frozen")
	return func() {
		w.note(n, "goes on")
		deferred := l.deferred
		l.stopped, l.deferred = false, nil
		for _, fn := range deferred {
			w.deliver(l, fn)
		}
	}
}

func (w *world) shutDown(n *node) func() {
	n.shutDown()
	return n.restart
}

// cutLinks cuts a node off in one direction or both: from one peer, from all other nodes, or from the clients as well.
func (w *world) cutLinks(n *node) func() {
	last := int32(len(w.nodes))
	one := w.rng.Int32N(last + 1)
	peers := pick(w, [2]int32{one, one}, [2]int32{one, one}, [2]int32{1, last}, [2]int32{outside, last})
	direction := pick(w, "out", "in", "both", "both")
	var links [][2]int32
	for peer := peers[0]; peer <= peers[1]; peer++ {
		if peer != n.id && direction != "in" {
			links = append(links, [2]int32{n.id, peer})
		}
		if peer != n.id && direction != "out" {
			links = append(links, [2]int32{peer, n.id})
		}
	}
	set := func(cut bool) {
		w.note(nil, "links %v cut: %t", links, cut)
		for _, link := range links {
			w.net.setCut(link[0], link[1], cut)
		}
	}
	set(true)
	return func() { set(false) }
}

// stallConnection delays one kind of a node's requests while the others pass. Each kind has connections of its own.
func (w *world) stallConnection(n *node) func() {
	kinds := []kmsg.Request{
		&kmsg.FetchRequest{}, &kmsg.FetchRequest{}, &kmsg.AlterPartitionRequest{}, &kmsg.BrokerHeartbeatRequest{},
		&kmsg.WriteTxnMarkersRequest{}, &kmsg.AddPartitionsToTxnRequest{}, &private.OffsetExchangeRequest{},
	}
	return w.net.stall(connection{n.id, pick(w, kinds...).Key()})
}

// slowDisk delays everything that a node sends.
func (w *world) slowDisk(n *node) func() {
	n.slow = w.between(grain, time.Second)
	w.note(n, "has a slow disk, up to %s", n.slow)
	return func() {
		w.note(n, "has a fast disk")
		n.slow = 0
	}
}

// mayLoseRecords reports whether the cluster must survive a loss on this node. It need not if another node is still recovering
// from one, or if this node holds the only copy of something. A lossy scenario allows every loss.
func (w *world) mayLoseRecords(n *node) bool {
	if w.scenario.lossy {
		return true
	}
	for _, other := range w.nodes {
		if other.damaged && !w.recovered(other) {
			return false
		}
		other.damaged = false
	}
	for _, p := range w.partitions() {
		if slices.Equal(slices.Concat(p.ISR, p.ELR), []int32{n.id}) {
			return false
		}
	}
	return w.image.Broker(n.id) != nil
}

// recovered reports whether a node has registered since it lost records and is in sync everywhere again.
func (w *world) recovered(n *node) bool {
	if n.hasUnreportedLoss() || !w.image.Broker(n.id).Eligible() {
		return false
	}
	for _, p := range w.partitions() {
		if p.HasReplica(n.id) && !slices.Contains(p.ISR, n.id) {
			return false
		}
	}
	return true
}

func (w *world) endAllFaults() {
	w.safe = true
	for _, end := range w.ends {
		end()
	}
	w.net.slow, w.net.lost, w.net.twice = 100, 0, 0
	w.net.longest = 50 * time.Millisecond
	w.electPreferred(nil)
}
