package kraftest

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/vfs"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/takeover/kraft"
	"github.com/kbroker/kbroker/protocol/record"
)

// Quorum is a KRaft quorum with one log for all its voters. It is safe for concurrent use.
type Quorum struct {
	clusterID string
	ctx       context.Context
	cancel    context.CancelFunc
	loops     sync.WaitGroup
	changed   loop.Broadcast
	hidesID   atomic.Bool

	mu            sync.Mutex
	leader, epoch int32
	resigned      int32 // the last epoch whose leader has resigned
	addresses     map[int32]string
	// The log consists of the snapshot at start and the batches. Those below highWatermark are committed.
	start         kraft.Position
	snapshot      []byte
	batches       []record.Batch
	highWatermark int64
	violations    []error
	relay         *relay
}

// New returns a quorum with an empty log. The first voter that serves becomes its leader.
func New(clusterID string) *Quorum {
	q := &Quorum{clusterID: clusterID, leader: model.NoLeader, epoch: 1, addresses: map[int32]string{}}
	q.ctx, q.cancel = context.WithCancel(context.Background())
	return q
}

// Close stops all voters and the relay, and waits for them.
func (q *Quorum) Close() {
	q.cancel()
	q.loops.Wait()
}

// HideClusterID makes the voters refuse DescribeCluster, as Kafka does for a user who may not alter the cluster.
func (q *Quorum) HideClusterID() { q.hidesID.Store(true) }

func (q *Quorum) change(do func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	do()
	q.changed.Notify()
}

func (q *Quorum) endLocked() kraft.Position {
	if n := len(q.batches); n > 0 {
		return kraft.Position{EndOffset: q.batches[n-1].NextOffset(), Epoch: q.batches[n-1].LeaderEpoch()}
	}
	return q.start
}

// Append adds a batch that is not committed.
func (q *Quorum) Append(records ...kraft.Record) {
	q.AppendBatch(kraft.EncodeBatch(0, 0, kraft.MaxMetadataVersion, records...))
}

// AppendBatch is Append for any content. It sets the batch's offset and epoch.
func (q *Quorum) AppendBatch(b record.Batch) {
	q.change(func() {
		b.SetBaseOffset(q.endLocked().EndOffset)
		b.SetLeaderEpoch(q.epoch)
		q.batches = append(q.batches, b)
	})
}

// Commit appends the records, if there are any, and commits the whole log. It returns the high watermark.
func (q *Quorum) Commit(records ...kraft.Record) (end int64) {
	if len(records) > 0 {
		q.Append(records...)
	}
	q.change(func() {
		end = q.endLocked().EndOffset
		q.highWatermark = end
	})
	return end
}

// Elect begins an epoch with a leader, or with none for -1. The uncommitted batches are lost, unless Relay writes the log. The
// new leader has no high watermark until a batch of its own epoch is committed, which Relay does at once.
func (q *Quorum) Elect(leader int32) {
	var r *relay
	q.change(func() {
		if q.leader, q.epoch, r = leader, q.epoch+1, q.relay; r == nil {
			q.batches = q.committedLocked()
		}
	})
	if r != nil {
		q.Commit(&kraft.NoOp{})
	}
}

// Resign makes the leader refuse fetches. All voters still name it, until Elect.
func (q *Quorum) Resign() { q.change(func() { q.resigned = q.epoch }) }

func (q *Quorum) committedLocked() []record.Batch {
	return slices.DeleteFunc(slices.Clone(q.batches), func(b record.Batch) bool { return b.NextOffset() > q.highWatermark })
}

// stateLocked replays the committed log. It panics if a test has written one that does not fit together.
func (q *Quorum) stateLocked() *kraft.State {
	s, err := kraft.NewState(q.clusterID), error(nil)
	if q.snapshot != nil {
		s, err = kraft.ReadSnapshot(q.clusterID, q.start, q.snapshot)
	}
	for _, b := range q.committedLocked() {
		if err == nil {
			_, err = s.Apply(b)
		}
	}
	if err != nil {
		panic(err)
	}
	return s
}

// Image returns the committed state.
func (q *Quorum) Image() *metadata.Image {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.stateLocked().Image()
}

func (q *Quorum) snapshotLocked() (kraft.Position, []byte) {
	s := q.stateLocked()
	return s.Applied(), kraft.Snapshot(s.Image(), kraft.SnapshotOptions{Epoch: s.Applied().Epoch, Voters: s.Voters()})
}

// Compact replaces the committed batches by a snapshot.
func (q *Quorum) Compact() {
	q.change(func() {
		q.start, q.snapshot = q.snapshotLocked()
		q.batches = slices.DeleteFunc(q.batches, func(b record.Batch) bool { return b.NextOffset() <= q.start.EndOffset })
	})
}

// WriteDir durably writes the committed state as Kafka's metadata folder: a snapshot, an empty segment and a quorum-state.
func (q *Quorum) WriteDir(fsys vfs.FS, folder string) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	at, snapshot := q.snapshotLocked()
	state := fmt.Appendf(nil, `{"clusterId":"","leaderId":%d,"leaderEpoch":%d,"votedId":-1,"appliedOffset":0,"currentVoters":[],"data_version":0}`, q.leader, q.epoch)
	return errors.Join(vfs.MkdirAllDurable(fsys, folder, 0o755),
		vfs.WriteFileAtomic(fsys, filepath.Join(folder, kraft.SnapshotName(at)), snapshot),
		vfs.WriteFileAtomic(fsys, filepath.Join(folder, kraft.SegmentName(at.EndOffset)), nil),
		vfs.WriteFileAtomic(fsys, filepath.Join(folder, "quorum-state"), state))
}

// Violations returns an error that lists the requests of kraftest.T1, or nil.
func (q *Quorum) Violations() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return errors.Join(q.violations...)
}
