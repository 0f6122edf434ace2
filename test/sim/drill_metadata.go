package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs/memfs"
	"github.com/kbroker/kbroker/internal/controller/quorum"
)

// metadataDrills damage or remove metadata logs. The cluster must keep its history, and with it its topics.
func metadataDrills() []scenario {
	return []scenario{
		{name: "bad-metadata", script: (*drill).badMetadata, nodes: smallCluster},
		{name: "bad-metadata-everywhere", script: (*drill).badMetadataEverywhere, nodes: smallCluster},
		{name: "lagging-voter", script: (*drill).laggingVoter, nodes: smallCluster},
		{name: "bad-majority", script: (*drill).badMajority, nodes: smallCluster},
		{name: "lost-metadata", script: (*drill).lostMetadata, nodes: smallCluster},
		{name: "late-survivor", script: (*drill).lateSurvivor, nodes: smallCluster},
		{name: "second-cluster", script: (*drill).secondCluster, nodes: smallCluster},
	}
}

// foundingWait is how long empty voters wait for the others in a drill.
const foundingWait = 10 * time.Second

// voterWait is 0 under random faults, so that it does not cover up the other rules for a voter with an empty log.
func (w *world) voterWait() time.Duration {
	if w.scenario.script == nil {
		return 0
	}
	return foundingWait
}

// hasRecords reports whether the data disk holds records. Like voterWait, it counts only in a drill.
func (n *node) hasRecords() bool {
	for tp := range n.w.partitions() {
		if n.w.scenario.script != nil && len(n.segments(tp)) > 0 {
			return true
		}
	}
	return false
}

// verifyHistory checks that a node belongs to the cluster that the run began with.
func (w *world) verifyHistory(process *life) {
	if process.control.quorum.Image().HistoryID().Contradicts(w.image.HistoryID()) {
		w.fail("node %d has the metadata of a new cluster, in which all topics are lost", process.node.id)
	}
}

// verifyKeptApart checks that no voter takes its log from a leader of another cluster.
func (w *world) verifyKeptApart(process *life) {
	q := process.control.quorum
	id, _ := q.Leader()
	if id == model.NoLeader || w.node(id).life == nil {
		return
	}
	if q.Image().HistoryID().Contradicts(w.node(id).life.control.quorum.Image().HistoryID()) {
		w.fail("node %d follows node %d, which leads another cluster", process.node.id, id)
	}
}

// excuseOtherHistory drops the error with which a voter leaves a second cluster alone.
func (l *life) excuseOtherHistory(err error) error {
	if l.w.twoClusters && errors.Is(err, quorum.ErrOtherHistory) {
		return nil
	}
	return err
}

func (d *drill) flipMetadata(n *node) {
	d.note(n, "has a flipped bit in its metadata log")
	if err := flipMetadataBit(n.meta); err != nil {
		d.fail("the metadata log of node %d cannot be damaged: %v", n.id, err)
	}
}

// badMetadata damages the metadata log of a voter that is down.
func (d *drill) badMetadata() {
	d.createStream()
	d.write()
	d.a.kill()
	d.flipMetadata(d.a)
	d.write()
}

// badMetadataEverywhere damages the metadata logs of all voters while they run. After a scrub they must survive a crash.
func (d *drill) badMetadataEverywhere() {
	d.createStream()
	d.write()
	for _, n := range d.nodes {
		d.flipMetadata(n)
		l, done := n.life, false
		l.Go("scrub of the metadata log", func() {
			checked, err := l.control.quorum.Check(l.ctx)
			d.note(n, "has scrubbed its metadata log: %v, %v", checked.Damage, err)
			done = true
		})
		d.schedule(l, 0, func() {})
		d.await("the metadata log is scrubbed", func() bool { return done })
	}
	for _, n := range d.nodes {
		n.kill()
	}
}

// laggingVoter takes one course of damageMetadata.
func (d *drill) laggingVoter() {
	d.createStream()
	d.write()
	d.damageMetadata(oneOf(d, slices.DeleteFunc(d.replicas(), func(n *node) bool { return n.life.control.quorum.Leadership().Active })))
	d.await("the course has ended", func() bool { return !d.damagingMetadata })
}

// badMajority damages the metadata logs of the two voters that have the last changes. The quorum must wait for their backups.
func (d *drill) badMajority() {
	d.createStream()
	d.write()
	d.c.kill()
	for i := range 3 + d.rng.IntN(5) {
		d.do("create a topic", func(c *client) { c.createTopics(newTopic(fmt.Sprint("late", i), 1, 1)) })
	}
	backups := map[*node]*memfs.FS{}
	for _, n := range []*node{d.a, d.b} {
		n.kill()
		backups[n] = n.meta.KillClone()
		d.flipMetadata(n)
	}
	for _, n := range d.nodes {
		n.restart()
	}
	d.wait(d.between(5*time.Second, 15*time.Second))
	for _, n := range []*node{d.a, d.b} {
		n.kill()
		n.meta = backups[n]
	}
}

// killAll kills all nodes at a moment when each has all the metadata.
func (d *drill) killAll() {
	d.await("all nodes have the same metadata", func() bool { return d.absentBroker() == "" })
	for _, n := range d.nodes {
		n.kill()
	}
}

// lostMetadata takes the metadata logs of two voters, which keep their records. The third returns after the founding wait.
func (d *drill) lostMetadata() {
	d.createStream()
	d.write()
	d.killAll()
	for _, n := range []*node{d.b, d.c} {
		n.meta = newDisk("/meta")
		n.restart()
	}
	d.wait(foundingWait + d.between(5*time.Second, 10*time.Second))
}

// leaveOneSurvivor takes all nodes down, and starts all but a with empty disks. a holds the only copy of the records.
func (d *drill) leaveOneSurvivor() {
	d.stream = d.newStream(d.tp.Topic, 0)
	d.createTopic([]*node{d.a}, plainTopic, leaderSuffices)
	d.write()
	d.killAll()
	d.wait(time.Second) // a message that is still on its way would tell the empty nodes of the cluster
	d.startEmpty(d.b, d.c)
}

func (d *drill) startEmpty(nodes ...*node) {
	for _, n := range nodes {
		d.note(n, "gets new disks")
		n.meta, n.data = newDisk("/meta"), newDisk(logDir)
		n.restart()
	}
}

// lateSurvivor starts the survivor within the founding wait.
func (d *drill) lateSurvivor() {
	d.leaveOneSurvivor()
	d.wait(d.between(0, foundingWait-3*time.Second))
}

// secondCluster starts the survivor after the others have founded a cluster with the same id. Once the operator has emptied
// those again, the first cluster must come back whole.
func (d *drill) secondCluster() {
	d.leaveOneSurvivor()
	d.twoClusters = true
	d.await("the empty nodes have founded a cluster", func() bool { return d.b.life.data.broker.Epoch() > 0 })
	d.wait(time.Second)       // the messages of the founding name no history yet
	for range d.rng.IntN(4) { // restarts give it later terms and a longer log
		n := pick(d.world, d.b, d.c)
		n.kill()
		d.wait(time.Second)
		n.restart()
		d.wait(d.between(time.Second, 4*time.Second))
	}
	d.a.restart()
	d.wait(d.between(3*time.Second, 8*time.Second))
	for _, n := range d.nodes {
		n.kill()
	}
	d.twoClusters = false
	d.startEmpty(d.b, d.c)
}
