package broker

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator/readers/clients"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/producer"
	"github.com/kbroker/kbroker/partition/segment"
)

// checkTombstones compares a consumer's offset with the tombstones that were released for removal, and takes the records back
// if the consumer has to start over. It follows the read, so that it knows of every removal that the read has met.
func (op *fetchOp) checkTombstones(r *hosted, p *FetchPartition, res *FetchedPartition, arrival bool) {
	if op.req.Client.Host == "" || res.Err != nil || op.b.o.Clients == nil {
		return
	}
	log := r.Log()
	cfg := log.Config()
	if !cfg.CleanupCompact || model.IsInternalTopic(r.Name.Topic) {
		return
	}
	img, id := op.b.newest.Load(), model.PartitionID{Topic: r.Stored.TopicID(), Partition: p.Partition}
	f := clients.Fetch{Client: op.req.Client, Partition: id, Offset: p.Offset, Arrival: arrival, ReadCommitted: op.req.ReadCommitted,
		LogStart: res.Read.LogStartOffset, End: res.Read.HighWatermark, Image: img, Config: cfg, NowMs: time.Now().UnixMilli()}
	if f.ReadCommitted {
		f.End = res.Read.LastStableOffset
	}
	removal, verdict := img.Removal(id), clients.Serve
	if removal != nil && removal.LeaderEpoch != model.NoEpoch && (p.Offset < removal.CompactedBelow() || r.consumers.IsWatching()) {
		_, f.EpochEnd = log.EpochEnd(removal.LeaderEpoch)
		if f.LogStart < p.Offset && p.Offset < removal.Below {
			f.FirstRecord = firstRecordOffset(&res.Read)
		}
		f.HasTransactions = p.Offset <= f.LogStart && hasTransactions(log, f.Client)
		verdict = op.b.o.Clients.Judge(&r.consumers, &f)
	}
	if verdict == clients.Serve {
		op.b.o.Clients.Served(&r.consumers, &f)
		return
	}
	res.Read.Release()
	if res.Read = r.emptyRead(); verdict == clients.Refuse {
		res.Err = fmt.Errorf("fetch %s at %d: tombstones below %d were removed: %w", r.Name, p.Offset, removal.Below, kerr.OffsetOutOfRange)
	}
}

// beginRead tells the tracker that a client without state is going to read from the offset that it has found by time.
func (q *offsetQuery) beginRead(req *ListOffsetsRequest, offset int64) {
	r, log := q.r, q.r.Log()
	img, id := r.b.newest.Load(), model.PartitionID{Topic: r.Stored.TopicID(), Partition: q.p.Partition}
	removal := img.Removal(id)
	if r.b.o.Clients == nil || removal == nil || removal.LeaderEpoch == model.NoEpoch || offset >= removal.CompactedBelow() {
		return
	}
	f := clients.Fetch{Client: req.Client, Partition: id, Offset: offset, FoundByTime: true, ReadCommitted: req.ReadCommitted,
		HasTransactions: hasTransactions(log, req.Client), Image: img, Config: log.Config(), NowMs: time.Now().UnixMilli()}
	_, f.EpochEnd = log.EpochEnd(removal.LeaderEpoch)
	r.b.o.Clients.Judge(&r.consumers, &f) // Only a Fetch can be made to wait.
}

// hasTransactions returns clients.Fetch.HasTransactions. A marker leaves its coordinator's epoch in the state of its producer.
func hasTransactions(log *partition.Partition, c clients.Client) bool {
	return c.RestoresStore() && slices.ContainsFunc(log.DescribeProducers(), func(p producer.Info) bool { return p.CoordinatorEpoch >= 0 })
}

// noteWrite tells the tracker how far a client has written, because the owner of a changelog resumes there.
func (r *hosted) noteWrite(c clients.Client, end int64) {
	b, cfg := r.b, r.Log().Config()
	if !cfg.CleanupCompact || c.Host == "" || b.o.Clients == nil || model.IsInternalTopic(r.Name.Topic) {
		return
	}
	if nowMs := time.Now().UnixMilli(); r.consumers.FollowsWriter(c.ID, nowMs) {
		id := model.PartitionID{Topic: r.Stored.TopicID(), Partition: r.Name.Partition}
		b.o.Clients.Wrote(&r.consumers, &clients.Fetch{Client: c, Partition: id, End: end, Image: b.newest.Load(), Config: cfg, NowMs: nowMs})
	}
}

// firstRecordOffset returns where the markers and empty batches at the beginning of a read end. It usually reads one header.
func firstRecordOffset(read *partition.ReadResult) (offset int64) {
	if read.Len() == 0 {
		return 0
	}
	_ = read.Records.Headers(func(f segment.Found) bool { // Sending the response reports an error of the disk.
		if h := &f.Header; h.IsControl() || h.Count == 0 {
			offset = h.LastOffset() + 1
			return true
		}
		offset = f.Header.BaseOffset
		return false
	})
	return offset
}
