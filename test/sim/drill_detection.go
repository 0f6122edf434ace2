package sim

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
	"github.com/kbroker/kbroker/partition/seglog"
)

// detectionDrills damage one kind of file or field. No client may get a wrong answer, and the replicas must end up equal.
func detectionDrills() []scenario {
	all := []scenario{
		{name: "cold-content", script: func(d *drill) { d.flipContent(d.coldBatch()) }},
		{name: "cold-offset", script: func(d *drill) { d.flipInField(offsetByte, 8) }},
		{name: "cold-epoch", script: func(d *drill) { d.flipInField(epochByte, 4) }},
		{name: "background-scrub", script: (*drill).backgroundScrub, settings: []string{"log.initial.task.delay.ms=1000"}},
		{name: "bad-sector", script: (*drill).badSector},
		{name: "stuck-consumer", script: (*drill).stuckConsumer},
		{name: "bad-index", script: (*drill).badIndex},
		{name: "bad-time-index", script: (*drill).badTimeIndex},
		{name: "bad-commit", script: (*drill).badCommit},
		{name: "short-segment", script: (*drill).shortSegment},
		{name: "bad-txn-index", script: (*drill).badTxnIndex},
		{name: "bad-log-start", script: (*drill).badLogStart},
	}
	return append(damaging(smallCluster, all...), damaging(largeCluster, scenario{name: "bad-epoch-file", script: (*drill).badEpochFile})...)
}

// damaging completes drills that damage files.
func damaging(nodes int, drills ...scenario) []scenario {
	for i := range drills {
		drills[i].nodes, drills[i].damaging = nodes, true
	}
	return drills
}

// coldBatch writes records that nobody reads, and picks one of their batches on one replica.
func (d *drill) coldBatch() (*node, storedBatch) {
	d.createStream(shortSegments)
	d.writeSegments(2)
	d.settle()
	n := pick(d.world, d.replicas()...)
	return n, oneOf(d, n.batches(d.tp, anyBatch))
}

// flipInField flips a bit in a field of a cold batch. The field has size bytes and ends with the byte at lowest.
func (d *drill) flipInField(lowest, size int) {
	n, b := d.coldBatch()
	d.flip(n, b, lowest-pick(d.world, 0, d.rng.IntN(size)), 1<<d.rng.IntN(8))
}

// backgroundScrub leaves damage to the scrubber, whose last pass was long ago.
func (d *drill) backgroundScrub() {
	n, b := d.coldBatch()
	whole := n.segments(d.tp)
	d.stop(n)
	d.flipContent(n, b)
	position := fmt.Appendf(nil, "0\n%d\n\"\" 0 0\n", time.Now().AddDate(0, -1, 0).UnixMilli())
	if err := vfs.WriteFileAtomic(n.data, filepath.Join(logDir, "kbroker-scrub-position"), position); err != nil {
		d.fail("node %d: %v", n.id, err)
	}
	d.start(n)
	d.await("the scrubber has had the damage repaired", func() bool { return bytes.Equal(n.segments(d.tp), whole) })
}

// badSector lets all reads of a segment fail until another file takes its place.
func (d *drill) badSector() {
	n, b := d.coldBatch()
	bad := n.failing.Add(faultfs.Rule{Ops: faultfs.OpRead, Path: b.path})
	n.failing.SetHook(func(c faultfs.Call) error {
		if c.Op == faultfs.OpRename && c.NewPath == b.path {
			bad.Remove()
		}
		return nil
	})
	d.read(n)
}

// stuckConsumer leaves damage to a consumer, which cannot report it.
func (d *drill) stuckConsumer() {
	n, b := d.coldBatch()
	d.flipContent(n, b)
	d.read(n)
}

// badIndex flips a bit in the offset or the position of an index entry.
func (d *drill) badIndex() {
	const entrySize = 8
	d.createStream(shortSegments, "index.interval.bytes=4")
	d.writeBatches(8, 3)
	d.roll()
	d.write()
	d.settle()
	n := pick(d.world, d.replicas()...)
	d.stop(n)
	path := oneOf(d, slices.DeleteFunc(n.files(d.tp, ".index"), func(path string) bool { return len(n.readFile(path)) == 0 }))
	entry := d.rng.IntN(len(n.readFile(path)) / entrySize)
	d.flipInFile(n, path, entry*entrySize+pick(d.world, 3, 3, 3, 7), 1<<d.rng.IntN(4))
	d.start(n)
	d.read(n)
}

// badTimeIndex flips a bit in the offset of an early entry of the leader's time index. Each batch must still be found by its time.
func (d *drill) badTimeIndex() {
	const entrySize, offsetByte = 12, 11
	d.createStream(shortSegments, "index.interval.bytes=4")
	for range 6 {
		d.writeBatches(1, 3) // each has a time of its own
	}
	d.roll()
	d.write()
	d.stop(d.a)
	path := d.a.files(d.tp, ".timeindex")[0]
	entries := len(d.a.readFile(path)) / entrySize
	if entries < 2 {
		d.miss()
	}
	d.flipInFile(d.a, path, d.rng.IntN(entries/2)*entrySize+offsetByte, 2<<d.rng.IntN(3))
	d.start(d.a)
	d.settle()
	d.do("search by time", func(c *client) {
		for _, b := range d.a.batches(d.tp, anyBatch) {
			if found := c.offsetForTime(d.tp, b.MaxTimestamp()); found < 0 || found > b.LastOffset() {
				d.fail("%s: the time of offset %d leads to offset %d", d.tp, b.LastOffset(), found)
			}
		}
	})
}

func (c *client) offsetForTime(tp model.TopicPartition, ms int64) int64 {
	req := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic:      tp.Topic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: tp.Partition, CurrentLeaderEpoch: -1, Timestamp: ms}},
	}}}
	resp, err := ask(c, c.toLeader(tp), req, func(r *kmsg.ListOffsetsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	c.must(err)
	return resp.Topics[0].Partitions[0].Offset
}

// badCommit damages the last commit of a group on the replica that becomes its coordinator next.
func (d *drill) badCommit() {
	d.createTopic(d.replicas(), plainTopic)
	offset := newCommittedOffset("readers", d.tp)
	d.do("commit", func(c *client) {
		c.must(c.retry(func() error { return offset.commit(c, c.toCoordinator(ofGroup, offset.group), "", -1) }))
	})
	d.tp = model.TopicPartition{Topic: "__consumer_offsets"}
	d.await("the replicas are in sync", func() bool { return d.unhealedPartition() == "" })
	leader := d.node(d.state().Leader)
	next := d.node(oneOf(d, slices.DeleteFunc(slices.Clone(d.state().Replicas), func(id int32) bool { return id == leader.id })[:1]))
	d.flipContent(next, oneOf(d, next.batches(d.tp, func(b storedBatch) bool { return b.last })))
	d.stop(leader)
	d.do("fetch the offset", func(c *client) { offset.verify(c, c.toCoordinator(ofGroup, offset.group)) })
}

// shortSegment cuts batches off a compacted segment, where a gap would be nothing unusual.
func (d *drill) shortSegment() {
	l := d.newLedger(d.tp.Topic, 0, true)
	d.createTopic(d.replicas(), compactedTopic...)
	d.writeLedger(l, 8)
	d.await("the log is compacted", func() bool { return d.garbage() == "" })
	n := pick(d.world, d.replicas()...)
	d.stop(n)
	b := oneOf(d, n.batches(d.tp, func(b storedBatch) bool { return b.Count() > 0 }))
	d.note(n, "loses %s from offset %d on", b.path, b.BaseOffset())
	f, err := n.data.Open(b.path, os.O_RDWR, 0)
	if err == nil {
		err = errors.Join(f.Truncate(int64(b.pos)), f.Close())
	}
	if err != nil {
		d.fail("node %d: %v", n.id, err)
	}
}

// badTxnIndex flips a bit in the producer id of an aborted transaction.
func (d *drill) badTxnIndex() {
	const producerByte = 9
	x := d.createTransactional()
	t := d.begin(x)
	d.finish(x, t, false)
	d.roll()
	d.finish(x, d.begin(x), true)
	d.settle()
	n := pick(d.world, d.replicas()...)
	d.stop(n)
	d.flipInFile(n, oneOf(d, n.files(d.tp, ".txnindex")), producerByte, 1<<d.rng.IntN(8))
}

// badLogStart flips a bit in the checkpoint of a log start. The replica then leads, so that the others would follow it.
func (d *drill) badLogStart() {
	d.createStream()
	d.writeBatches(8, 3)
	d.stream.start = 1
	d.do("delete a record", func(c *client) { c.deleteRecords(d.tp, d.stream.start) })
	d.stop(d.a)
	path, entry := filepath.Join(logDir, "log-start-offset-checkpoint"), d.tp.Topic+" 0 "
	if at := bytes.Index(d.a.readFile(path), []byte(entry+"1")); at >= 0 {
		d.flipInFile(d.a, path, at+len(entry), pick[byte](d.world, 2, 4, 8))
	}
	d.start(d.a)
	d.read(d.a)
	d.settle()
	for _, n := range []*node{d.b, d.c} {
		d.read(n)
	}
}

// badEpochFile flips a bit in the last leader epoch on file, or in its offset, on the only replica that may lead. The manifest may
// be gone too.
func (d *drill) badEpochFile() {
	d.createStream(leaderSuffices)
	for range 1 + d.rng.IntN(2) {
		d.write()
		d.stop(d.a)
		d.start(d.a)
		d.settle()
	}
	d.write()
	d.settle()
	d.stop(d.c, d.b, d.a)
	path := oneOf(d, d.a.files(d.tp, epochFile))
	text := d.a.readFile(path)
	d.flipInFile(d.a, path, pick(d.world, len(text)-2, bytes.LastIndexByte(text, ' ')-1), 1<<d.rng.IntN(3))
	if d.chance(500) {
		d.a.remove(d.a.files(d.tp, seglog.ManifestFile)...)
	}
	d.returnInTurn(d.a, d.b, d.c)
}
