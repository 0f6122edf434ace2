package coord

// Seeds from interruptedSeeds on play takeovers that begin in the middle of a verification.
const interruptedSeeds = 1 << 30

// interruptions lead there from an empty log. Broker 0 leads, as Apache Kafka unless that is changed, and broker 2 is the kbroker that verifies.
var interruptions = []func(w *world){
	func(w *world) { // the next leader still has a value whose tombstone was skipped
		w.missTombstone()
	},
	func(w *world) { // and the source has copied its log anew from that leader
		w.missTombstone()
		w.loseRecords(w.nodes[0], 0)
	},
	func(w *world) { // the source is about to clean a transaction that has deleted a key
		w.runKafka(w.nodes[0], false)
		w.runKafka(w.nodes[1], true)
		w.eachReplica(w.learn)
		w.commitWith([]int32{0, 1, 2}, entry{kind: put}, entry{kind: tombstone, pid: 1, txn: true})
		w.commitWith([]int32{0}, entry{key: 1}, entry{key: 1}, entry{kind: commit, pid: 1})
		w.cleanAll(w.nodes[0])
		w.catchUp([]int32{1})
		w.electAndTell(1, true)
		w.fetchUntil(func(n *node) bool { return n.unverified })
	},
	func(w *world) { // an unclean election has given the copied offsets to other records
		w.commitWith([]int32{0, 1, 2}, entry{kind: put})
		w.leaveGap()
		w.fetchUntil(func(n *node) bool { return n.running != nil && n.running.Next >= 3 })
		w.isr = []int32{1}
		w.electAndTell(1, false)
		w.commitWith([]int32{1}, entry{key: 2}, entry{key: 3}, entry{key: 0})
		w.catchUp([]int32{0})
	},
	func(w *world) { // the source of a new replica loses a tombstone in a crash, and the next leader has none
		w.runKafka(w.nodes[1], false)
		w.commitWith([]int32{0, 1}, entry{key: 3})
		w.leaveGap()
		w.catchUp([]int32{1})
		w.commitWith([]int32{0, 1}, entry{kind: put}, entry{kind: tombstone}, entry{key: 2})
		w.cleanAll(w.nodes[0])
		w.handOver(nil)
		w.lives = KRaftIncarnation
		w.replicas[2].Incarnation = w.life()
		w.eachReplica(w.learn)
		w.fetchUntil(func(n *node) bool { return n.end() > 0 })
		w.electAndTell(1, true)
		w.fetchUntil(func(n *node) bool { return n.end() > 3 })
		w.electAndTell(0, true)
		w.loseRecords(w.nodes[1], 3)
	},
}

func (w *world) interrupt() {
	w.runKafka(w.nodes[0], true)
	w.runKafka(w.nodes[2], false)
	w.eachReplica(w.learn)
	interruptions[w.r.IntN(len(interruptions))](w)
}

func (w *world) runKafka(n *node, kafka bool) {
	if n.kafka != kafka {
		w.replace(n)
	}
}

func (w *world) commitWith(isr []int32, entries ...entry) {
	w.isr = isr
	for _, e := range entries {
		w.appendAtLeader(e)
		w.open[e.pid] = e.txn
	}
	w.catchUp(isr)
	w.commitUp(w.nodes[w.leader])
}

// cleanAll repeats passes, each of which may stop early.
func (w *world) cleanAll(n *node) {
	for range 8 {
		w.clean(n)
	}
}

// leaveGap lets broker 0 alone write a key twice and compact it.
func (w *world) leaveGap() {
	w.commitWith([]int32{0}, entry{key: 1}, entry{key: 1})
	w.cleanAll(w.nodes[0])
}

func (w *world) missTombstone() {
	w.commitWith([]int32{0, 1, 2}, entry{kind: put})
	w.commitWith([]int32{0, 1}, entry{kind: tombstone}, entry{key: 1})
	w.cleanAll(w.nodes[0])
	w.fetchUntil(func(n *node) bool { return n.unverified })
	w.electAndTell(1, true)
}

func (w *world) fetchUntil(done func(*node) bool) {
	for i := 0; i < longest && !done(w.nodes[2]); i++ {
		w.fetch(w.nodes[2])
	}
}

func (w *world) electAndTell(id int32, clean bool) {
	w.elect(id, clean)
	w.eachReplica(w.learn)
}

// loseRecords restarts a follower without its records from an offset on, and lets it catch up.
func (w *world) loseRecords(n *node, from int64) {
	w.isr = without(w.isr, n.id, w.leader)
	n.lose(from)
	w.boot(n)
	w.catchUp([]int32{n.id})
}
