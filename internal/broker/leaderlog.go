package broker

import (
	"cmp"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/readfilter"
	"github.com/kbroker/kbroker/partition"
)

// LeaderLog is a partition that this broker leads, in one leader epoch. It implements sharefetch.Log.
type LeaderLog struct {
	r     *hosted
	epoch int32
}

// LeaderLog returns a partition that this broker leads now.
func (b *Broker) LeaderLog(topic model.UUID, index int32) (LeaderLog, error) {
	r, err := b.lookup(TopicRef{ID: topic}, index)
	if err != nil {
		return LeaderLog{}, err
	}
	_, epoch := r.CurrentLeader()
	return LeaderLog{r, epoch}, r.CheckLeaderEpoch(epoch, true)
}

// LeaderEpoch returns the epoch for which the LeaderLog is valid.
func (l LeaderLog) LeaderEpoch() int32 { return l.epoch }

// EpochAt returns the leader epoch of the batch at an offset, or -1 if that is not on record.
func (l LeaderLog) EpochAt(offset int64) int32 { return l.r.Log().EpochAt(offset) }

// Offsets fails once the epoch is over or the log is lost.
func (l LeaderLog) Offsets() (partition.Offsets, error) {
	if err := cmp.Or(l.r.Stored.Err(), l.r.CheckLeaderEpoch(l.epoch, true)); err != nil {
		return partition.Offsets{}, err
	}
	return l.r.Log().Offsets(), nil
}

// Read reads the log, or its tier without waiting, and leaves out erased records. The caller must release the result.
func (l LeaderLog) Read(req partition.ReadRequest) (partition.ReadResult, error) {
	res, _, err := consumerView{l.r}.read(unseen.next, req, readfilter.MarkEnd)
	return res, err
}

// CountSent adds record bytes to the metrics of fetched bytes.
func (l LeaderLog) CountSent(n int) {
	l.r.b.stats.bytesOut.Add(int64(n))
	l.r.b.stats.trafficOf(&l.r.topic.traffic).bytesOut.Add(int64(n))
}

// startSearchTimeout bounds the wait of OffsetAt for tiered storage. The downloads go on, so a repetition gets further.
const startSearchTimeout = 2 * time.Second

// OffsetAt returns the first offset whose time is at least unixMs, or else the end of what a consumer can read. Times up to 0
// give the log start.
func (l LeaderLog) OffsetAt(unixMs int64, committed bool) (int64, error) {
	list := func(timestamp int64) ListedOffset {
		return l.r.b.ListOffsets(l.r.b.ctx, ListOffsetsRequest{
			ReplicaID: model.NoLeader, ReadCommitted: committed, Timeout: startSearchTimeout,
			Partitions: []ListOffsetsPartition{
				{Topic: l.r.Name.Topic, Partition: l.r.Name.Partition, Timestamp: timestamp, CurrentLeaderEpoch: l.epoch},
			},
		})[0]
	}
	if unixMs <= 0 {
		unixMs = earliestOffset
	}
	end := list(latestOffset) // This comes first, or records that arrive during the search would be skipped.
	if found := list(unixMs); found.Err != nil || found.Offset >= 0 {
		return found.Offset, found.Err
	}
	return end.Offset, end.Err
}

// Observe calls changed whenever the high watermark or the role changes, until stop is called. changed runs under a
// lock of the replica, on the goroutine of a writer.
func (l LeaderLog) Observe(changed func()) (stop func()) { return l.r.Observe(changed) }
