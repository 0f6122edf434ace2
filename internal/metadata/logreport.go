package metadata

import "github.com/twmb/franz-go/pkg/kmsg"

// logReportTag, of a partition in an AssignReplicasToDirs request (key 73), holds a LogReport.
const logReportTag = 0x6b6a

// LogReport is what a broker tells the controller about a log besides its directory.
type LogReport struct {
	// LeaderEpoch is the one in which the report was made.
	LeaderEpoch int32
	// Incomplete is set if the log lacks committed records, although its replica leads or may be elected.
	Incomplete bool
	// CompactedBelow and CompactedBy are what a leader wants to have in the partition's Integrity, or zero.
	CompactedBelow int64
	CompactedBy    []Replica
	// TierFloor is what a tiered replica wants to have there, or zero.
	TierFloor int64
	// Download counts only in PartitionEpoch.
	Download       DownloadState
	PartitionEpoch int32
	// Rises is what a leader wants to have in the partition's Integrity, or nil. Rebuild are the replicas that it finds cheaper to
	// copy again than to wait for.
	Rises   []LimitRise
	Rebuild []Replica
}

// DownloadState is what a replica says about its disk while the topic is leaving its tier. The zero value says nothing.
type DownloadState uint8

const (
	// DownloadComplete means that the disk durably has the whole log, and keeps it.
	DownloadComplete DownloadState = iota + 1
	// DownloadWithdrawn takes that back, because the replica needs the tier again.
	DownloadWithdrawn
)

func (r *LogReport) code(c *coder) {
	c.i32(&r.LeaderEpoch)
	c.boolean(&r.Incomplete)
	c.i64(&r.CompactedBelow)
	c.replicas(&r.CompactedBy)
	c.i64(&r.TierFloor)
	c.u8((*uint8)(&r.Download))
	c.i32(&r.PartitionEpoch)
	if len(r.Rises)+len(r.Rebuild) > 0 || (c.reading && len(c.buf) > 0) {
		c.rises(&r.Rises)
		c.replicas(&r.Rebuild)
	}
}

// AddTo adds the report to a partition's tags, unless it says nothing.
func (r *LogReport) AddTo(tags *kmsg.Tags) {
	if r.Incomplete || r.CompactedBelow > 0 || r.TierFloor > 0 || r.Download != 0 || len(r.Rises)+len(r.Rebuild) > 0 {
		var c coder
		r.code(&c)
		tags.Set(logReportTag, c.buf)
	}
}

// LogReportOf returns what AddTo has added, or the zero value if that is missing or malformed.
func LogReportOf(tags *kmsg.Tags) (r LogReport) {
	tags.Each(func(tag uint32, value []byte) {
		if tag != logReportTag {
			return
		}
		c := coder{buf: value, reading: true}
		if r.code(&c); c.err != nil {
			r = LogReport{}
		}
	})
	return r
}
