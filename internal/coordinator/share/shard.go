package share

import (
	"bytes"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/internal/coordinator/readers"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
	"github.com/kbroker/kbroker/internal/metadata"
)

// maxStates bounds the share partitions of one shard to some hundreds of megabytes.
const maxStates = 1_000_000

// stored is the state of one key: its snapshot with the updates applied.
type stored struct {
	value
	snapshotOffset int64
	updates        int32
	// judged, if set, is newer than the snapshot's reading (readers.D3).
	judged *coord.Reading
}

// shard is the state of one partition of the topic. It is pure: the time is an argument, and nothing blocks.
type shard struct {
	config func() *config.Config
	image  func() *metadata.Image
	states map[sharestate.Key]*stored
	// keysOf indexes the states that have a start offset by topic.
	keysOf  map[model.UUID]map[sharestate.Key]struct{}
	tracker *readers.Tracker
	// logEnd is the offset after the newest record.
	logEnd int64
}

func newShard(cfg func() *config.Config, image func() *metadata.Image) *shard {
	return &shard{config: cfg, image: image, states: map[sharestate.Key]*stored{}, keysOf: map[model.UUID]map[sharestate.Key]struct{}{}}
}

// Replay implements coordinator.Shard. It skips an update whose snapshot was pruned, because a later record supersedes both (share.H4).
func (s *shard) Replay(at coordinator.Position, r coordinator.Record) error {
	s.logEnd = at.Offset + 1
	key, v, err := decode(r)
	before := s.position(key).Offset
	switch current := s.states[key]; {
	case err != nil:
		return err
	case v.recordType == snapshotRecord && r.Value == nil:
		delete(s.states, key)
	case v.recordType == snapshotRecord:
		current = &stored{value: v, snapshotOffset: at.Offset}
		current.StateBatches = nil
		current.Merge(v.State)
		s.states[key] = current
	case v.recordType == updateRecord && r.Value != nil && current != nil && current.snapshotEpoch == v.snapshotEpoch:
		current.Merge(v.State)
		current.updates++
	}
	s.replayed(key, before)
	return nil
}

// Check implements coordinator.Shard.
func (*shard) Check(r coordinator.Record) error {
	key, v, err := decode(r)
	if err == nil && (v.recordType == snapshotRecord || v.recordType == updateRecord) && len(encodeKey(v.recordType, key)) != len(r.Key) {
		return fmt.Errorf("a share state key of %d bytes has bytes left over", len(r.Key))
	}
	return err
}

// ReplayMarker implements coordinator.Shard. Share state is not transactional.
func (*shard) ReplayMarker(coordinator.Position, bool) {}

// Loaded implements coordinator.Shard.
func (s *shard) Loaded(time.Time) coordinator.Result {
	s.tracker.Loaded()
	return coordinator.ReadOnly()
}

// Unloaded implements coordinator.Shard.
func (s *shard) Unloaded() { s.tracker.Unloaded() }

// serve returns the records and the answer of one operation.
func (s *shard) serve(now time.Time, op kmsg.Key, key sharestate.Key, in sharestate.State) (records []coordinator.Record, out sharestate.State, err error) {
	if err := s.validate(op, key, &in); err != nil {
		return nil, out, err
	}
	switch current := s.states[key]; {
	case op == sharestate.Initialize:
		records, err = s.initialize(now, key, in)
	case current == nil && (op == sharestate.Summarize || op == sharestate.Delete):
		out.StartOffset = model.NoOffset
	case current == nil:
		err = coordinator.Refuse(kerr.InvalidRequest, "The share partition is not initialized.")
	case op == sharestate.Delete:
		records = append(records, tombstone(key))
	case op == sharestate.Summarize || op == sharestate.Read && in.LeaderEpoch == current.LeaderEpoch:
		out = current.State
	case in.LeaderEpoch < current.LeaderEpoch:
		err = kerr.FencedLeaderEpoch
	case op == sharestate.Read:
		records, out = s.update(now, key, sharestate.State{LeaderEpoch: in.LeaderEpoch}, current.StartOffset), current.State
	case in.StateEpoch != current.StateEpoch || in.LeaderEpoch != current.LeaderEpoch:
		// The state epoch alone is not enough: it repeats when a group is deleted and created again (share.H3).
		err = kerr.FencedStateEpoch
	default:
		records = s.update(now, key, in, in.StartOffset)
	}
	return records, out, err
}

func (s *shard) validate(op kmsg.Key, key sharestate.Key, in *sharestate.State) error {
	switch t := s.image().TopicByID(key.Topic); {
	case key.Partition < 0:
		return coordinator.Refuse(kerr.InvalidRequest, "The partition id cannot be a negative number.")
	case in.LeaderEpoch < 0 && (op == sharestate.Read || op == sharestate.Write):
		return coordinator.Refuse(kerr.InvalidRequest, "The leader epoch cannot be a negative number.")
	case op != sharestate.Delete && (t == nil || t.Partition(key.Partition) == nil):
		return kerr.UnknownTopicOrPartition
	}
	return in.Validate()
}

func (s *shard) initialize(now time.Time, key sharestate.Key, in sharestate.State) ([]coordinator.Record, error) {
	v := value{snapshotEpoch: -1, createdMs: now.UnixMilli()}
	switch current := s.states[key]; {
	case current == nil && len(s.states) >= maxStates:
		return nil, coordinator.Refuse(kerr.PolicyViolation, "A share coordinator keeps at most %d share partitions: delete unused groups.", maxStates)
	case current == nil:
	case in.StateEpoch < current.StateEpoch:
		return nil, kerr.FencedStateEpoch
	default:
		v.snapshotEpoch = current.snapshotEpoch
	}
	v.reading = s.readingAt(key, in.StartOffset, now)
	v.State = sharestate.State{StateEpoch: in.StateEpoch, LeaderEpoch: model.NoEpoch, StartOffset: in.StartOffset}
	return []coordinator.Record{v.nextSnapshot(now, key)}, nil
}

// update returns the record for a change of an existing state. That is a snapshot after many updates, and if the
// reading changes, which an update does not store.
func (s *shard) update(now time.Time, key sharestate.Key, change sharestate.State, startOffset int64) []coordinator.Record {
	next := *s.states[key]
	change.StartOffset = max(startOffset, next.StartOffset)
	reading := s.readingAt(key, change.StartOffset, now)
	changed := reading != next.reading || next.judged != nil
	if next.Merge(change); changed || next.updates >= s.config().ShareCoordinator.UpdatesPerSnapshot {
		next.reading = reading
		return []coordinator.Record{next.nextSnapshot(now, key)}
	}
	return []coordinator.Record{value{recordType: updateRecord, State: change, snapshotEpoch: next.snapshotEpoch, complete: next.CompleteCount()}.record(key)}
}

func (v value) nextSnapshot(now time.Time, key sharestate.Key) coordinator.Record {
	v.snapshotEpoch, v.writtenMs, v.complete = v.snapshotEpoch+1, now.UnixMilli(), v.CompleteCount()
	return v.record(key)
}

// refresh deletes the states of deleted topics, and renews old snapshots that keep superseded records in the log. An idle
// shard writes nothing. The image includes this broker's election, so it has every topic that an earlier coordinator knew.
func (s *shard) refresh(now time.Time) (records []coordinator.Record) {
	img, coldBefore := s.image(), now.Add(-s.config().ShareCoordinator.ColdSnapshotInterval).UnixMilli()
	for key, current := range s.states {
		switch {
		case img.TopicByID(key.Topic) == nil:
			records = append(records, tombstone(key))
		case current.writtenMs <= coldBefore && s.logEnd-current.snapshotOffset > 2*int64(len(s.states)):
			renewed := current.value
			renewed.reading = s.position(key).Reading
			records = append(records, renewed.nextSnapshot(now, key))
		}
	}
	lists.SortFunc(records, func(a, b coordinator.Record) int { return bytes.Compare(a.Key, b.Key) })
	return records
}

// firstNeeded returns the offset below which all records are superseded.
func (s *shard) firstNeeded() int64 {
	offset := s.logEnd
	for _, current := range s.states {
		offset = min(offset, current.snapshotOffset)
	}
	return offset
}
