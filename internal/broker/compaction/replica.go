package compaction

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/broker/compaction/eraser"
	"github.com/kbroker/kbroker/internal/broker/compaction/permit"
	"github.com/kbroker/kbroker/internal/broker/logdir"
	"github.com/kbroker/kbroker/internal/broker/logstore"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/partition"
)

// Log is the stored log of a replica. Its methods must be safe for concurrent use, and only Try, Roll and SyncLogStart may block.
type Log interface {
	Name() model.TopicPartition
	TopicID() model.UUID
	// Partition returns the open log. The result does not change during a job.
	Partition() *partition.Partition
	// Try runs a job; see logstore.Log.Try.
	Try(ctx context.Context, kind logstore.Kind, again func(), fn func(context.Context) error) error
	// Roll seals the active segment durably, unless it is empty, and returns the base offset of the next one.
	Roll() (base int64, err error)
	// AwaitRolls lets the syncs go first that writes wait for after a roll; see logstore.Log.AwaitRolls.
	AwaitRolls(context.Context) error
	// Admit fails if the disk has no room for n more bytes of that kind.
	Admit(u logdir.Use, n int) error
	// HandleError takes the replica offline if the error calls for that. It accepts nil.
	HandleError(err error)
	// SetCompactedOffset stores the progress for the next start.
	SetCompactedOffset(offset int64)
	// ConfirmedLogStart returns the offset below which records were deleted on purpose.
	ConfirmedLogStart() (offset int64, inDoubt bool)
	// SyncLogStart makes the log start durable.
	SyncLogStart() error
	// UnverifiedFrom reports whether the log awaits a verification against the leader's. Its owner calls Replica.Check after that.
	UnverifiedFrom() (offset int64, ok bool)
	// Moving reports whether a move to another directory keeps the passes over the disk waiting.
	Moving() bool
}

// Replica is the compaction state of one replica. Its methods are safe for concurrent use and do not block.
//
// Every replica needs one, because any topic can become compacted. A broker may have 100,000, so each part that only some of them
// use is behind a pointer.
type Replica struct {
	c   *Compactor
	log Log
	// inherited is the end of the segments that a takeover has left to be compacted, or 0.
	inherited int64
	// wakeAt is the last stable offset that triggers the next check, or 0.
	wakeAt  atomic.Int64
	removed atomic.Bool
	// local is nil until the first call of disk.
	local atomic.Pointer[disk]
	// tier is nil unless the topic is tiered.
	tier atomic.Pointer[tiered]
	// eraser is nil unless records of the partition are erased.
	eraser atomic.Pointer[eraser.Replica]

	// mu also guards the state of local and of tier, so that a truncation and the result of a pass cannot interleave.
	mu struct {
		sync.Mutex
		// machine knows how far this replica has compacted, and how far all have.
		machine             *coord.Machine
		leader, leaderEpoch int32
		// state is that of the last Update.
		state *metadata.Partition
		// permits is nil on a follower, and on a leader that has had nothing to permit.
		permits *permit.Leader
		// requests are those that clients have sent to this process. The leader also stores them in its permit.
		requests coord.Requests
	}
}

// unassigned is the state of a replica before its first Update.
var unassigned = &metadata.Partition{}

// NewReplica returns the state for an open log that is compacted below the given offset. Update must follow.
//
// It begins without limits, so nothing is removed until the replicas have exchanged their progress again.
func (c *Compactor) NewReplica(log Log, compactedOffset int64) *Replica {
	r := &Replica{c: c, log: log}
	r.mu.leader, r.mu.state = model.NoLeader, unassigned
	progress := coord.Progress{CleanUpTo: compactedOffset, TxnFreeUpTo: compactedOffset}
	r.mu.machine = coord.New(progress, coord.Limits{}, log.Partition().LogEndOffset())
	if c.o.Image().Policy().VerifyLogs {
		r.inheritFromKafka(compactedOffset)
	}
	r.saveProgressLocked()
	return r
}

// Update applies the partition's leader and assignment. A leader must call it before it lets a new replica fetch. Otherwise the limits
// could pass a tombstone while that replica copies the value.
func (r *Replica) Update(p *metadata.Partition) {
	logEnd := r.log.Partition().LogEndOffset()
	r.mu.Lock()
	r.noteJoinsLocked(p)
	r.mu.state, r.mu.leader = p, p.Leader
	if r.mu.leaderEpoch != p.LeaderEpoch {
		r.mu.leaderEpoch, r.mu.permits = p.LeaderEpoch, nil
	}
	if d := r.local.Load(); d != nil { // The next check decides that for the new state.
		d.toRebuild = nil
	}
	if t := r.tier.Load(); t != nil {
		t.enterEpochLocked(p.LeaderEpoch)
	}
	r.takeRoleLocked(p, logEnd)
	r.catchUpLocked(p, logEnd)
	r.saveProgressLocked()
	r.mu.Unlock()
	r.requestFloor()
	r.Check()
}

func (r *Replica) takeRoleLocked(p *metadata.Partition, logEnd int64) {
	self := r.c.o.NodeID
	if p.Leader != self {
		r.mu.machine.BecomeFollower(p.LeaderEpoch, p.Incarnation(self), logEnd)
		return
	}
	r.mu.machine.SetRecorded(r.c.recordedIn(p))
	r.mu.machine.BecomeLeader(p.LeaderEpoch, p.Incarnation(self), logEnd, followersOf(p))
}

// followersOf returns the replicas that a leader waits for. Those are all that are assigned, and not only the ISR, because it is the
// absent replica that misses a tombstone. One whose log was given up has no old value to keep.
func followersOf(p *metadata.Partition) (followers []coord.Replica) {
	for i, id := range p.Replicas {
		if id != p.Leader && p.Directories[i] != model.ReleasedDirectory {
			followers = append(followers, coord.Replica{ID: id, Incarnation: p.Incarnations[i]})
		}
	}
	return followers
}

// MatchedLeader reports that a follower's log is a prefix of the leader's log in that epoch. Only from then on does the follower report
// progress, because until then its offsets may hold other records than the leader's.
func (r *Replica) MatchedLeader(leaderEpoch int32) {
	r.locked(func() { r.mu.machine.Synced(leaderEpoch) })
	if t := r.tier.Load(); t != nil {
		t.matchedLeader(leaderEpoch)
	}
	if r.compacted() {
		r.notifyPeers()
	}
}

// Truncated must be called between a truncation and the next append.
//
// Say that a pass is compacting up to offset 200 when the log is cut to 120. New records then take the offsets from 120 on, and no pass
// has seen them. So the progress and the limits fall to 120, and the running pass must not report 200 (compaction.K3).
func (r *Replica) Truncated() {
	logEnd := r.log.Partition().LogEndOffset()
	r.mu.Lock()
	r.mu.machine.Truncated(logEnd)
	r.mu.requests = r.mu.requests.Below(logEnd)
	if d := r.local.Load(); d != nil {
		d.truncateLocked(logEnd)
	}
	r.saveProgressLocked()
	r.mu.Unlock()
	r.Check()
}

// Check makes the compactor examine the log and send any news to the other replicas. Call it when the topic's settings or the log's
// segments have changed.
func (r *Replica) Check() {
	r.checkErasure()
	if r.compacted() {
		r.checkAt(time.Now())
		r.notifyPeers()
	} else if r.tier.Load() != nil {
		r.checkAt(time.Now())
	}
}

// Grown reports that the log may have more to clean, as after a roll. The check waits for log.cleaner.backoff.ms, because more appends
// are likely.
func (r *Replica) Grown() {
	if r.compacted() {
		r.checkAt(time.Now().Add(r.c.o.Config().Cleaner.Backoff))
	}
}

// Committed reports that the last stable offset may have advanced. It usually costs two atomic loads.
func (r *Replica) Committed() {
	r.eraser.Load().Grown()
	at := r.wakeAt.Load()
	if at > 0 && r.log.Partition().LastStableOffset() >= at && r.wakeAt.CompareAndSwap(at, 0) {
		r.Grown()
	}
}

// Remove ends all work for a replica that has left this broker.
func (r *Replica) Remove() {
	r.removed.Store(true)
	r.c.checks.Remove(r)
}

// saveProgressLocked stores the lower of the two offsets. They differ only if passes have run under Apache Kafka's controllers.
func (r *Replica) saveProgressLocked() { r.log.SetCompactedOffset(r.mu.machine.Progress().TxnFreeUpTo) }

func (r *Replica) locked(fn func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fn()
}

func (r *Replica) id() model.PartitionID {
	return model.PartitionID{Topic: r.log.TopicID(), Partition: r.log.Name().Partition}
}

func (r *Replica) compacted() bool { return r.log.Partition().Config().CleanupCompact }

func (r *Replica) usable() bool {
	return !r.removed.Load() && r.log.Partition().Err() == nil && !r.unverified()
}

func (r *Replica) leadsLocked() bool { return r.mu.leader == r.c.o.NodeID }

func (r *Replica) leads() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leadsLocked()
}
