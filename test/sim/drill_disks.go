package sim

import (
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/base/vfs/faultfs"
)

// diskDrills have disks that are full, fail for a while or hang, and a port that is blocked.
func diskDrills() []scenario {
	usualDetection := []string{"failure.detection.timeout.ms=2000"}
	return []scenario{
		{name: "full-disk", script: (*drill).fullDisk, nodes: smallCluster, smallDisks: true},
		{name: "full-metadata-disk", script: (*drill).fullMetadataDisk, nodes: smallCluster},
		{name: "failing-disk", script: (*drill).failingDisk, nodes: smallCluster},
		{name: "hanging-leader", script: (*drill).hangingLeader, nodes: smallCluster, settings: usualDetection},
		{name: "unreachable-leader", script: (*drill).unreachableLeader, nodes: smallCluster, settings: usualDetection},
		{name: "flapping-disk", script: (*drill).flappingDisk, nodes: smallCluster, settings: usualDetection},
	}
}

// mountData returns the data disk for a new process.
func (n *node) mountData() vfs.FS {
	if n.w.scenario.script == nil && !n.w.scenario.synced {
		return n.data
	}
	n.failing = faultfs.New(n.data, 0)
	if n.w.scenario.synced {
		n.delayJournal(n.failing)
	}
	if n.defect != nil {
		n.defect(n.failing)
	}
	return n.failing
}

// fullDisk fills all disks with one segment. Consumers must still commit, and the deletion of most records must make room.
func (d *drill) fullDisk() {
	d.createTopic(d.replicas(), plainTopic)
	d.do("hoarder", func(c *client) {
		h := hoarder{c, d.tp}
		h.fill()
		for _, n := range d.nodes { // another program takes more than half of the reserve
			total, free := usage(n.data)
			n.data.SetCapacity(total - free + 2*ballastBytes - 4096)
		}
		c.pause(8 * time.Second)
		offset, coordinator := newCommittedOffset("readers", d.tp), c.toCoordinator(ofGroup, "readers")
		c.must(c.retry(func() error { return offset.commit(c, coordinator, "", -1) }))
		for _, n := range d.nodes {
			n.data.SetCapacity(smallVolume)
		}
		c.deleteRecords(d.tp, d.a.highWatermark(d.tp)-1)
		c.must(c.retry(func() error { return h.write(d.tp, bulkBatch) }))
		h.deleteTopic()
	})
}

// fullMetadataDisk fills the disks of some controllers while their logs have to grow.
func (d *drill) fullMetadataDisk() {
	d.createStream()
	d.write()
	for _, n := range d.replicas()[:1+d.rng.IntN(3)] {
		d.schedule(nil, d.between(3*time.Second, 10*time.Second), d.crowdMetadata(n))
	}
	d.do("create a large topic", func(c *client) { c.createTopics(newTopic(d.newName(), 100, 1, plainTopic)) })
	d.write()
}

// deleteRecords moves the log start of a partition to an offset.
func (c *client) deleteRecords(tp model.TopicPartition, before int64) {
	c.must(c.tryDeleteRecords(tp, before))
}

func (c *client) tryDeleteRecords(tp model.TopicPartition, before int64) error {
	req := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 1000, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: tp.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: tp.Partition, Offset: before}},
	}}}
	_, err := ask(c, c.toLeader(tp), req, func(r *kmsg.DeleteRecordsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return err
}

// failingDisk lets a broker run out of file descriptors or quota, or makes its disk read-only, while segments roll. It must
// recover without a restart.
func (d *drill) failingDisk() {
	d.createStream(shortSegments)
	d.write()
	rule := pick(d.world,
		faultfs.Rule{Ops: faultfs.OpOpen | faultfs.OpCreate | faultfs.OpReadDir | faultfs.OpSyncDir, Err: syscall.EMFILE},
		faultfs.Rule{Ops: faultfs.OpCreate | faultfs.OpWrite | faultfs.OpMkdirAll, Err: syscall.EDQUOT},
		faultfs.Rule{Ops: faultfs.Mutating &^ (faultfs.OpSync | faultfs.OpSyncDir), Err: syscall.EROFS})
	n := pick(d.world, d.replicas()...)
	d.note(n, "fails with %v", rule.Err)
	d.schedule(nil, d.between(2*time.Second, 8*time.Second), n.failing.Add(rule).Remove)
	d.writeSegments(4)
}

// reportDisk has a broker report faults of its disk, or none.
func (d *drill) reportDisk(n *node, causes ...model.ImpairmentCause) {
	d.note(n, "reports %v", causes)
	var faults []model.Impairment
	for _, cause := range causes {
		faults = append(faults, model.Impairment{Cause: cause, Path: logDir})
	}
	l := n.life
	d.schedule(l, 0, func() { l.data.broker.Registration().ReportDiskFaults(faults) })
}

// hangingLeader has a leader whose disk serves no follower. Its proposal to remove them arrives just after its report of the
// disk. One of them must take over within 5 s.
func (d *drill) hangingLeader() {
	d.createStream()
	d.write()
	d.settle()
	propose := d.stall(d.a, kmsg.AlterPartition)
	resumeB, resumeC := d.stall(d.b, kmsg.Fetch), d.stall(d.c, kmsg.Fetch)
	producer := d.spawn("waiting producer", func(c *client) {
		for d.state().Leader == d.a.id && len(d.net.stalled[connection{d.a.id, int16(kmsg.AlterPartition)}]) == 0 {
			_ = d.produce(c, &route{node: d.a.id}, 1) // it times out
		}
	})
	d.await("the leader wants to remove its followers", func() bool { return producer.done })
	d.reportDisk(d.a, pick(d.world, model.DiskFull, model.DiskReadOnly, model.DiskHanging))
	d.await("the controller has the report", func() bool { return hasDiskFault(d.image.Broker(d.a.id)) })
	propose()
	d.awaitSuccessor()
	resumeB()
	resumeC()
	d.write()
	d.reportDisk(d.a)
}

// flappingDisk has a leader whose disk works for a few seconds at a time. The leadership must not follow it.
func (d *drill) flappingDisk() {
	d.createStream()
	d.write()
	for range 2 {
		d.reportDisk(d.a, pick(d.world, model.DiskFull, model.DiskReadOnly, model.DiskHanging))
		d.awaitLeader(d.b, d.c)
		d.write()
		d.reportDisk(d.a)
		d.verifyStaysAway(d.between(2*time.Second, 5*time.Second))
	}
}

// unreachableLeader has the followers report a leader whose heartbeats go on. One of them must take over within 5 s.
func (d *drill) unreachableLeader() {
	d.createStream()
	d.write()
	d.impairments.reported = map[int32]bool{}
	d.ends = append(d.ends, d.blockPort(d.a))
	d.awaitSuccessor()
	d.write()
	d.verifyStaysAway(8 * time.Second)
}

func (d *drill) awaitSuccessor() {
	d.awaitWithin(5*time.Second, "a follower leads in place of the impaired broker", func() bool {
		return slices.Contains([]int32{d.b.id, d.c.id}, d.state().Leader)
	})
}

// verifyStaysAway checks that preferred elections leave a alone for a while.
func (d *drill) verifyStaysAway(duration time.Duration) {
	for end := d.now + duration; d.now < end; {
		d.electPreferred(nil)
		d.wait(time.Second)
		if d.state().Leader == d.a.id && d.image.Broker(d.b.id).Eligible() && d.image.Broker(d.c.id).Eligible() {
			d.fail("%s: broker %d leads again before it has worked for a while", d.tp, d.a.id)
		}
	}
}
