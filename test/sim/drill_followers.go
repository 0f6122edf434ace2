package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
)

// followerDrills put damage where replication could spread it: a follower might copy it, or truncate because of it.
func followerDrills() []scenario {
	wholeSegments := []string{"replica.fetch.max.bytes=1048576"} // the leader reads the header of a response's first batch
	quickRetention := []string{"log.retention.check.interval.ms=500", "log.initial.task.delay.ms=500"}
	noCleaner := []string{"log.cleaner.enable=false"}
	rareCheckpoints := []string{"replica.high.watermark.checkpoint.interval.ms=600000"}
	return damaging(largeCluster,
		scenario{name: "bad-batch-for-follower", script: (*drill).badBatchForFollower},
		scenario{name: "gap-for-follower", script: (*drill).gapForFollower, settings: wholeSegments},
		scenario{name: "compacted-gap", script: (*drill).compactedGap, settings: append(noCleaner, wholeSegments...)},
		scenario{name: "epoch-for-follower", script: (*drill).epochForFollower, settings: wholeSegments},
		scenario{name: "future-epoch", script: (*drill).futureEpoch},
		scenario{name: "damage-everywhere", script: (*drill).damageEverywhere},
		scenario{name: "epoch-in-hole", script: (*drill).epochInHole, settings: rareCheckpoints},
		scenario{name: "lost-tail", script: (*drill).lostTail},
		scenario{name: "lost-head", script: (*drill).lostHead},
		scenario{name: "retention-at-hole", script: (*drill).retentionAtHole, settings: quickRetention},
		scenario{name: "short-leader", script: (*drill).shortLeader},
	)
}

// missSegments writes segments while c is down.
func (d *drill) missSegments(configs ...string) {
	d.createStream(append(configs, shortSegments)...)
	d.stop(d.c)
	d.writeSegments(2)
}

// endsSealedSegment reports whether a batch is the last one of a response, but not the first, nor the last of the log.
func (d *drill) endsSealedSegment(b storedBatch) bool {
	return b.last && b.pos > 0 && b.NextOffset() < int64(len(d.stream.known))
}

// badBatchForFollower damages a batch that a follower has yet to fetch.
func (d *drill) badBatchForFollower() {
	d.missSegments()
	d.flipContent(d.a, oneOf(d, d.a.batches(d.tp, anyBatch)))
}

// gapForFollower raises the offset of a batch that no later one in the same response contradicts.
func (d *drill) gapForFollower() {
	d.missSegments()
	d.raise(d.a, oneOf(d, d.a.batches(d.tp, d.endsSealedSegment)), offsetByte)
}

// compactedGap raises the offset of a batch in a topic whose followers accept gaps. The cleaner would find that first.
func (d *drill) compactedGap() {
	l := d.newLedger(d.tp.Topic, 0, false)
	d.createTopic(d.replicas(), "cleanup.policy=compact", plainTopic)
	d.stop(d.c)
	d.writeLedger(l, 8)
	d.raise(d.a, oneOf(d, d.a.batches(d.tp, func(b storedBatch) bool { return b.pos > 0 && !b.last })), offsetByte)
}

// epochForFollower raises the epoch of a batch to a later one that has records. It keeps within the limits that
// docs/understand/guarantees.md names: the epoch of the next batch could not be told from an earlier election, and an epoch without records
// would make the follower report a loss.
func (d *drill) epochForFollower() {
	d.missSegments(leaderSuffices)
	d.stop(d.a)
	d.roll()
	d.write()
	all := d.b.batches(d.tp, anyBatch)
	d.raise(d.b, oneOf(d, d.b.batches(d.tp, func(b storedBatch) bool {
		i := slices.IndexFunc(all, func(next storedBatch) bool { return next.BaseOffset() == b.NextOffset() })
		return d.endsSealedSegment(b) && all[i].LeaderEpoch() == b.LeaderEpoch()
	})), epochByte)
}

// futureEpoch raises the epoch of a follower's last batch, which was not synced, above that of the leader.
func (d *drill) futureEpoch() {
	d.createStream()
	d.write()
	d.settle()
	d.c.kill()
	last := oneOf(d, d.c.batches(d.tp, func(b storedBatch) bool { return b.last }))
	d.flip(d.c, last, epochByte-d.rng.IntN(3), 16<<d.rng.IntN(4))
	d.write()
}

// damageEverywhere kills all replicas, and damages each in another batch that was not synced. Only a bad last batch would look
// like a torn write.
func (d *drill) damageEverywhere() {
	d.createStream()
	d.writeBatches(6, 3)
	d.settle()
	for _, n := range d.replicas() {
		n.kill()
	}
	for i, at := range d.rng.Perm(5)[:3] {
		n := d.replicas()[i]
		d.flipContent(n, n.batches(d.tp, anyBatch)[at])
	}
	d.returnInTurn(d.shuffled(d.replicas()...)...)
}

// epochInHole kills all replicas, and damages all batches of one leader epoch on the next leader, which cannot repair them yet.
// That epoch is on no file, and it is the last one of a follower, which must keep its copy.
func (d *drill) epochInHole() {
	d.createStream()
	d.write()
	d.stop(d.a)
	d.writeBatches(1, 3)
	d.start(d.a)
	d.settle()
	d.b.kill()
	held := len(d.b.holds(d.tp))
	d.write()
	d.a.kill()
	d.c.kill()
	all := d.a.batches(d.tp, anyBatch)
	for _, b := range all {
		if all[0].LeaderEpoch() < b.LeaderEpoch() && b.LeaderEpoch() < all[len(all)-1].LeaderEpoch() {
			d.flipContent(d.a, b)
		}
	}
	d.stall(d.a, kmsg.Fetch)
	d.returnInTurn(d.c, d.a, d.b)
	for range 60 {
		d.wait(5 * grain)
		if left := len(d.b.holds(d.tp)); left < held {
			d.fail("%s: node %d has removed committed records from offset %d on because of the leader's damage", d.tp, d.b.id, left)
		}
	}
}

// loseLastSegment stops all replicas with a as the last one, and removes its last segment.
func (d *drill) loseLastSegment() {
	d.writeSegments(2)
	d.settle()
	d.stop(d.c, d.b, d.a)
	all := d.a.batches(d.tp, anyBatch)
	d.loseSegment(d.a, all[len(all)-1])
}

// lostTail takes the last segment from the only replica that may lead. It must know where its log ends without the others.
func (d *drill) lostTail() {
	d.createStream(shortSegments, leaderSuffices)
	d.loseLastSegment()
	d.start(d.a)
	d.await("the replica keeps its lost offsets", func() bool { return d.a.highWatermark(d.tp) >= int64(len(d.stream.known)) })
	d.returnInTurn(d.b, d.c)
}

// lostHead takes the first segment from a replica that then leads. No replica may give those records up.
func (d *drill) lostHead() {
	d.createStream(shortSegments)
	d.writeSegments(2)
	d.settle()
	d.stop(d.a)
	d.loseSegment(d.a, d.a.batches(d.tp, anyBatch)[0])
	d.start(d.a)
	d.settle()
	for _, n := range d.replicas() {
		d.read(n)
	}
}

// shortLeader takes the last segment from a leader that cannot know. Only a follower that may lead has the proof.
func (d *drill) shortLeader() {
	d.createStream(shortSegments)
	d.stop(d.c) // before the writes, or the metadata would know how far the log reaches
	d.wait(time.Second)
	d.writeSegments(2)
	d.wait(time.Second)
	d.stop(d.b, d.a)
	all := d.a.batches(d.tp, anyBatch)
	d.loseSegment(d.a, all[len(all)-1])
	d.a.loseManifest(d.tp)
	d.start(d.a)
	d.await("the partition has a leader", func() bool { return d.state().Leader != model.NoLeader })
	d.start(d.b)
	d.await("two replicas are in sync", func() bool { return len(d.state().ISR) > 1 })
}

// retentionAtHole takes a young segment from the leader, whose hole then ends a segment that expires. No replica may give it up.
func (d *drill) retentionAtHole() {
	const retention = 20 * time.Second
	d.stream = &stream{w: d.world, tp: d.tp, lossAccount: newLossAccount()} // the checks of a stream allow for no retention
	d.createTopic(d.replicas(), shortSegments, fmt.Sprint("retention.ms=", retention.Milliseconds()))
	d.write()
	expiry := d.now + retention
	d.wait(10 * time.Second)
	d.stream.start = int64(len(d.stream.known))
	d.writeSegments(2)
	d.settle()
	d.stop(d.c, d.b, d.a)
	d.loseSegment(d.a, oneOf(d, d.a.batches(d.tp, func(b storedBatch) bool { return b.BaseOffset() == d.stream.start })))
	d.stall(d.a, kmsg.Fetch)
	d.start(d.a)
	d.start(d.b, d.c)
	d.wait(expiry + 3*time.Second - d.now)
	d.do("consumer", func(c *client) {
		for _, n := range d.replicas() {
			_, err := send(c, &route{node: n.id}, fetchRequest(d.tp, d.stream.start, readUncommitted), fetchCode)
			if errors.Is(err, kerr.OffsetOutOfRange) && d.now < expiry+10*time.Second {
				d.fail("%s: node %d has given up offset %d before its time", d.tp, n.id, d.stream.start)
			}
		}
		hoarder{c, d.tp}.deleteTopic()
	})
}
