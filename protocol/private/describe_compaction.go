package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// DescribeCompactionRequest asks a broker about the compacted partitions that it leads.
type DescribeCompactionRequest struct {
	version
	// TopicIDs selects the topics. An empty list selects all.
	TopicIDs [][16]byte
}

// DescribeCompactionResponse lists the partitions in no particular order.
type DescribeCompactionResponse struct {
	version
	ErrorCode  int16
	Partitions []CompactionState
}

// CompactionState is the leader's view of one partition. Offsets are exclusive ends.
type CompactionState struct {
	TopicID                       [16]byte
	Partition                     int32
	TombstonesBelow, MarkersBelow int64
	// Tombstones and Markers are counts for the compacted part of the leader's log, and HeldBytes is their size. All three are
	// -1 before the first pass.
	Tombstones, Markers, HeldBytes int64
	// CleanableUpTo is the first offset that cannot be compacted now. Reason explains why.
	CleanableUpTo int64
	Reason        string
	// LastPass is in Unix milliseconds, or -1 if no pass has run since the broker started. Error is set if the pass failed.
	LastPass int64
	Error    string
	// HeldSince is when the limits began to delay a removal that is due, in Unix milliseconds. It is -1 if they delay none.
	HeldSince int64
	// NextPass is when the log will be cleaned if it does not change, in Unix milliseconds, or -1. NextReason explains why.
	NextPass   int64
	NextReason string
	Replicas   []ReplicaCompaction
	// Release is nil in a cluster that does not record the removal of tombstones. It travels in tag 0.
	Release *ReleaseState
	// Waits travels in tag 1.
	Waits []ReplicaWait
	// ReadersWaits ascend by offset, and travel in tag 2.
	ReadersWaits []ReadersWait
	// Stay is nil if the compacted part is not known to have a tombstone, and in the coordinators' topics. It travels in tag 3.
	Stay *TombstoneStay
}

// TombstoneStay says why the tombstones of a partition are still there.
type TombstoneStay struct {
	// Why is the reason of the oldest one. UntilMs is when that ends, in Unix milliseconds, or -1 if only an event ends it.
	Why     StayReason
	UntilMs int64
	// Those from the offset KeptFrom on stay for readers, for up to KeepMs after their delete horizons.
	KeptFrom, KeepMs int64
}

// StayReason completes the sentence "The tombstone stays ...".
type StayReason string

// The reasons.
const (
	StaysForReplica     StayReason = "for a replica"
	StaysAsLastRecord   StayReason = "as the last record"
	StaysForReaders     StayReason = "for readers"
	StaysForGroup       StayReason = "for a group"
	StaysForAnswer      StayReason = "for an answer"
	StaysUntilNextPass  StayReason = "until the next pass"
	StaysUntilClockIsOK StayReason = "for a trusted clock"
)

// ReadersWait says that the tombstones in the offsets [From, To) stay until a time, in Unix milliseconds, which is delete.retention.ms
// after the last replica has compacted past them.
type ReadersWait struct{ From, To, UntilMs int64 }

// ReplicaWait counts the tombstones and markers that a leader keeps for one follower.
type ReplicaWait struct {
	ID                         int32
	Cause                      WaitCause
	Tombstones, Markers, Bytes int64
	// OverdueSince is their earliest delete horizon in Unix milliseconds, or -1 if that has not passed.
	OverdueSince int64
}

// WaitCause says why a follower has not compacted as far as its leader.
type WaitCause string

// The causes. Each completes the sentence "The broker is ...".
const (
	ReplicaDown      WaitCause = "down"
	ReplicaOutOfSync WaitCause = "out of sync"
	// ReplicaBehind is in the ISR and needs no help. It becomes ReplicaNotCompacting if that lasts.
	ReplicaBehind        WaitCause = "yet to compact"
	ReplicaNotCompacting WaitCause = "not compacting"
)

// ReleaseState tells how far the removal of tombstones has gone for consumers.
type ReleaseState struct {
	// SafeFrom is the lowest offset from which a reader can resume without missing a tombstone.
	SafeFrom int64
	// HeldSince is when groups or Obstacle began to delay a removal, in Unix milliseconds, or -1.
	HeldSince int64
	// Obstacle is set while a coordinator or the controller cannot be asked.
	Obstacle string
}

// ReplicaCompaction is the progress of one replica. Offsets are -1 until the replica has reported in the leader's epoch.
type ReplicaCompaction struct {
	ID                        int32
	CleanUpTo, TransactionsTo int64
}

const (
	smallestState      = 16 + 4 + 8*9 + 4*1 + 1
	smallestWait       = 4 + 1 + 8*4 + 1
	readersWaitLen     = 8*3 + 1
	replicaProgressLen = 4 + 8 + 8 + 1
)

// Key implements kmsg.Request.
func (*DescribeCompactionRequest) Key() int16 { return KeyDescribeCompaction }

// Key implements kmsg.Response.
func (*DescribeCompactionResponse) Key() int16 { return KeyDescribeCompaction }

// ResponseKind implements kmsg.Request.
func (*DescribeCompactionRequest) ResponseKind() kmsg.Response { return &DescribeCompactionResponse{} }

// RequestKind implements kmsg.Response.
func (*DescribeCompactionResponse) RequestKind() kmsg.Request { return &DescribeCompactionRequest{} }

func (m *DescribeCompactionRequest) layout(c *flex.Codec) {
	array(c, &m.TopicIDs, uuidSize, rawUUID)
	c.End()
}

// AppendTo implements kmsg.Request.
func (m *DescribeCompactionRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *DescribeCompactionRequest) ReadFrom(src []byte) error {
	return readWhole("DescribeCompaction request", src, m.layout)
}

func (m *DescribeCompactionResponse) layout(c *flex.Codec) {
	c.Int16(&m.ErrorCode)
	array(c, &m.Partitions, smallestState, compactionStateLayout)
	c.End()
}

func compactionStateLayout(c *flex.Codec, s *CompactionState) {
	rawUUID(c, &s.TopicID)
	c.Int32(&s.Partition)
	c.Int64(&s.TombstonesBelow)
	c.Int64(&s.MarkersBelow)
	c.Int64(&s.Tombstones)
	c.Int64(&s.Markers)
	c.Int64(&s.HeldBytes)
	c.Int64(&s.CleanableUpTo)
	c.Int64(&s.LastPass)
	c.Int64(&s.HeldSince)
	c.Int64(&s.NextPass)
	c.String(&s.Reason)
	c.String(&s.Error)
	c.String(&s.NextReason)
	array(c, &s.Replicas, replicaProgressLen, func(c *flex.Codec, r *ReplicaCompaction) {
		c.Int32(&r.ID)
		c.Int64(&r.CleanUpTo)
		c.Int64(&r.TransactionsTo)
		c.End()
	})
	c.End(flex.Tag{Present: s.Release != nil, Layout: func(c *flex.Codec) {
		if s.Release == nil {
			s.Release = &ReleaseState{}
		}
		c.Int64(&s.Release.SafeFrom)
		c.Int64(&s.Release.HeldSince)
		c.String(&s.Release.Obstacle)
	}}, flex.Tag{Present: len(s.Waits) > 0, Layout: func(c *flex.Codec) { array(c, &s.Waits, smallestWait, replicaWaitLayout) }},
		flex.Tag{Present: len(s.ReadersWaits) > 0, Layout: func(c *flex.Codec) { array(c, &s.ReadersWaits, readersWaitLen, readersWaitLayout) }},
		flex.Tag{Present: s.Stay != nil, Layout: func(c *flex.Codec) {
			if s.Stay == nil {
				s.Stay = &TombstoneStay{}
			}
			c.String((*string)(&s.Stay.Why))
			c.Int64(&s.Stay.UntilMs)
			c.Int64(&s.Stay.KeptFrom)
			c.Int64(&s.Stay.KeepMs)
		}})
}

func readersWaitLayout(c *flex.Codec, w *ReadersWait) {
	c.Int64(&w.From)
	c.Int64(&w.To)
	c.Int64(&w.UntilMs)
	c.End()
}

func replicaWaitLayout(c *flex.Codec, w *ReplicaWait) {
	c.Int32(&w.ID)
	c.String((*string)(&w.Cause))
	c.Int64(&w.Tombstones)
	c.Int64(&w.Markers)
	c.Int64(&w.Bytes)
	c.Int64(&w.OverdueSince)
	c.End()
}

// AppendTo implements kmsg.Response.
func (m *DescribeCompactionResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *DescribeCompactionResponse) ReadFrom(src []byte) error {
	return readWhole("DescribeCompaction response", src, m.layout)
}

// WaitsFor lists the replicas that have compacted less than the leader or have not reported.
func (s *CompactionState) WaitsFor() []int32 {
	behind := []int32{}
	for _, r := range s.Replicas {
		if own := s.Replicas[0]; r.CleanUpTo < own.CleanUpTo || r.TransactionsTo < own.TransactionsTo {
			behind = append(behind, r.ID)
		}
	}
	return behind
}
