package sim

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/objectstore"
	"github.com/kbroker/kbroker/internal/base/objectstore/memstore"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/protocol/record"
)

func tierDrills() []scenario {
	slowRolls := []string{"log.local.retention.ms=10000", "log.remote.upload.interval.ms=-1"}
	return []scenario{
		{name: "tier-lost-marker", script: (*drill).markerBeyondTier, nodes: largeCluster, lossy: true, settings: slowRolls},
		{name: "tier-late-swap", script: (*drill).lateSwap, nodes: smallCluster},
		{name: "tier-deposed-leader", script: (*drill).deposedUploader, nodes: smallCluster},
		{name: "tier-store-away", script: (*drill).storeAway, nodes: smallCluster, settings: []string{"log.local.retention.ms=500"}},
		{name: "tier-absent-replica", script: (*drill).absentFromTier, nodes: smallCluster},
	}
}

func (d *drill) awaitUpload(upTo int) {
	d.await("the records are uploaded", func() bool { return d.archiveOf(d.tp).manifest.End >= int64(upTo) })
}

// markerBeyondTier elects an empty replica while the tier has the records of a transaction, but not its marker. The first download of
// an object may be garbled. The transaction must keep its outcome, and the producer's next one has the other.
func (d *drill) markerBeyondTier() {
	l, id, commit := d.newLedger(d.tp.Topic, 0, false), "app", d.chance(500)
	d.createTopic([]*node{d.a, d.b}, leaderSuffices, uncleanElections, shortSegments)
	producer := record.Options{Idempotent: true, Transactional: true}
	d.do("producer", func(c *client) {
		req := &kmsg.InitProducerIDRequest{Version: 4, TransactionalID: &id, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1}
		resp, err := ask(c, c.toCoordinator(ofTransaction, id), req, initCode)
		c.must(err)
		producer.ProducerID, producer.ProducerEpoch = resp.ProducerID, resp.ProducerEpoch
	})
	transact := func(name string, commit bool) {
		t := &transaction{name: name}
		d.do(name, func(c *client) {
			c.must((&writer{c, l, c.toLeader(d.tp), producer}).write(t, func(r *kmsg.ProduceRequest) { r.Version, r.TransactionID = 12, &id }))
		})
		d.roll()
		t.commitSent, t.committed = commit, commit
		d.do(name, func(c *client) {
			req := &kmsg.EndTxnRequest{Version: 5, TransactionalID: id, ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, Commit: commit}
			resp, err := ask(c, c.toCoordinator(ofTransaction, id), req, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
			c.must(err)
			producer.ProducerEpoch = resp.ProducerEpoch
		})
	}
	d.leave(d.b)
	transact("the first transaction", commit)
	d.awaitUpload(len(l.writes))
	d.stop(d.a)
	last := d.archiveOf(d.tp).manifest.Objects[0].String()
	d.store.trouble(d.b, "garbling", memstore.Times(d.rng.IntN(2), objectstore.OpGet, last, memstore.Fault{FlipByte: true}))
	d.start(d.b)
	d.awaitLeader(d.b)
	d.start(d.a)
	transact("the second transaction", !commit)
}

// lateSwap holds up the write of a manifest until the leader has given its object up and has had time to sweep.
func (d *drill) lateSwap() {
	d.createStream(shortSegments)
	d.write()
	d.awaitUpload(d.sent)
	held := false
	end := d.store.trouble(nil, "holding up a manifest", func(r memstore.Request) (f memstore.Fault) {
		if r.Op == objectstore.OpPut && held {
			return unavailable(r)
		}
		f.ArriveLate = r.Op == objectstore.OpPut && strings.HasSuffix(r.Key, manifest.FileName)
		held = held || f.ArriveLate
		return f
	})
	d.write()
	d.await("a manifest is held up", func() bool { return held })
	d.wait(4 * time.Second)
	if d.chance(500) { // the write arrives after later ones
		end()
		d.writeSegments(2)
		d.awaitUpload(d.sent)
	}
	d.store.deliverLate()
}

// deposedUploader gives the store back to a leader that has segments to upload and has not heard of its successor.
func (d *drill) deposedUploader() {
	if d.controllerFor() == d.a.id {
		d.a, d.b = d.b, d.a
	}
	d.createStream(shortSegments)
	end := d.store.trouble(d.a, "away", unavailable)
	d.writeSegments(3)
	for _, n := range []*node{d.b, d.c} { // the successor claims the tier, but uploads nothing
		d.store.trouble(n, "refusing objects", func(r memstore.Request) (f memstore.Fault) {
			if r.Op == objectstore.OpPut && strings.HasPrefix(r.Key, manifest.TopicsPrefix) && !strings.HasSuffix(r.Key, manifest.FileName) {
				return unavailable(r)
			}
			return f
		})
	}
	d.deposeUnnoticed()
	d.await("the successor has claimed the tier", func() bool { return d.archiveOf(d.tp).manifest.Claim.Broker == d.state().Leader })
	end()
	d.wait(10 * time.Second)
}

// storeAway lets every request to the store hang. Writes, elections and the replacement of a disk must go on without it.
func (d *drill) storeAway() {
	d.createStream(shortSegments)
	d.writeSegments(2)
	d.await("the leader has dropped a segment", func() bool {
		start, _ := d.a.localSegments(d.tp)
		return start > 0
	})
	d.store.trouble(nil, "hanging", func(memstore.Request) memstore.Fault { return memstore.Fault{Stuck: true} })
	d.writeSegments(2)
	d.stop(d.a)
	d.write()
	d.a.losePower(0)
	d.a.destroy(func() { d.a.data = newDisk(logDir) })
	d.start(d.a)
	d.await("the replicas are in sync", func() bool { return d.unhealedPartition() == "" })
	d.write()
}

// absentFromTier keeps a replica away until the others have removed the tombstones that it has missed. A tiered topic does not
// wait for it.
func (d *drill) absentFromTier() {
	l := d.newLedger(d.tp.Topic, 0, true)
	d.createTopic(d.replicas(), compactedTopic...)
	write := func(c *client) {
		p := c.newWriter(l)
		for range 8 {
			p.writeBatch()
		}
	}
	d.do("table producer", write)
	d.stop(d.c)
	d.do("table producer", write)
	d.await("the tombstones have left the tier", func() bool {
		s := d.archiveOf(d.tp).content()
		return s.to == int64(len(l.writes)) && s.dead() == 0
	})
	d.wait(d.between(0, 3*time.Second))
}
