package txncoord

import (
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/coordinator"
	"github.com/kbroker/kbroker/protocol"
)

// ShardOptions configures the state of one partition.
type ShardOptions struct {
	Config config.Transactions
	// Version returns the finalized level of the feature transaction.version.
	Version func() int16
	// Deliver sends markers to the partitions of a decided transaction and then calls Complete. It must not block.
	Deliver func(Decision)
	// Abandon drops all deliveries when the partition is lost. The next coordinator repeats them.
	Abandon func()
	Logger  *zap.Logger
	// Stats receives the shard's counts.
	Stats *ShardStats
	// ClockTrusted is that of Options.
	ClockTrusted func(now time.Time) bool
}

// Shard is the state of one partition of the transaction topic. Pure: the clock is an argument, and nothing blocks. It
// implements coordinator.Shard. Not safe for concurrent use.
type Shard struct {
	o      ShardOptions
	timers *coordinator.Timers
	ids    map[string]*entry
	// writing holds the states that are being appended. Replay uses them instead of decoding the records, because they may have fields
	// that the record format lacks (txncoord.T2).
	writing struct {
		id   string
		txns []*txn
	}
	// lossEpoch is Options.LossEpoch at the beginning of the load.
	lossEpoch int32
	expiry    coordinator.Timer
	// expiring lists the expired ids that are left for the next round. It is sorted, so that the log does not depend on map order.
	expiring []string
	// watch, unless it is nil, schedules the first check of an inherited transaction. It does not block.
	watch func(id string, at time.Time)
	// memory counts the estimated bytes of the ids. It may be nil.
	memory *coordinator.PartitionMemory
}

// entry is the state of a transactional id, including the parts that are not replicated.
type entry struct {
	id string
	*txn
	// deadline aborts the transaction that is open.
	deadline coordinator.Timer
	// completed is closed when the decided transaction is complete. It is nil while no request waits.
	completed chan struct{}
	// mayLackRecords is set while a transaction is open that must be aborted (migrated.go).
	mayLackRecords bool
	// upcoming holds the partitions that asked to join the next transaction early, or nil.
	upcoming *upcoming
	// inherited is set while the transaction is open that the load has found.
	inherited bool
}

var _ coordinator.Shard = (*Shard)(nil)

// NewShard returns the state of an empty partition.
func NewShard(o ShardOptions, timers *coordinator.Timers) *Shard {
	s := &Shard{o: o, timers: timers, ids: map[string]*entry{}}
	s.expiry.Fire = s.expire
	return s
}

// soft is the result of an operation that writes nothing and reveals no uncommitted state.
func soft() coordinator.Result { return coordinator.Result{SkipCommitWait: true} }

// write returns the records that move an id through the given states, in one batch. The state changes only when Replay gets them, so a
// failed append leaves nothing to undo, and the next coordinator arrives at the same state (txncoord.T2).
func (s *Shard) write(id string, ts ...*txn) (r coordinator.Result) {
	s.writing.id, s.writing.txns = id, ts
	tagged := s.o.Version() > 0
	for _, t := range ts {
		r.Records = append(r.Records, coordinator.Record{Key: encodeKey(id), Value: t.encode(tagged)})
	}
	return r
}

// Check implements coordinator.Shard.
func (s *Shard) Check(r coordinator.Record) error {
	if hasOverlongID(r.Key) {
		return fmt.Errorf("%w: the transactional id has more than %d bytes", errRecord, protocol.MaxStringBytes)
	}
	_, ours, err := decodeKey(r.Key)
	if err == nil && ours && r.Value != nil {
		_, err = decodeValue(r.Value)
	}
	return err
}

// Replay implements coordinator.Shard. It skips the record of an overlong id. No transaction can have begun under such an id,
// and its key would be unreadable or name another id.
func (s *Shard) Replay(at coordinator.Position, r coordinator.Record) error {
	if hasOverlongID(r.Key) {
		s.o.Logger.Warn("the record of a transactional id that is too long for the protocol is ignored",
			zap.Int64("offset", at.Offset), zap.Int("key_bytes", len(r.Key)))
		return nil
	}
	id, ours, err := decodeKey(r.Key)
	if err != nil || !ours {
		return err
	}
	if r.Value == nil {
		s.remove(id)
		return nil
	}
	if s.writing.id == id && len(s.writing.txns) > 0 {
		s.set(id, s.writing.txns[0])
		s.writing.txns = s.writing.txns[1:]
		return nil
	}
	t, err := decodeValue(r.Value)
	if err != nil {
		return fmt.Errorf("transactional id %q: %w", id, err)
	}
	s.set(id, t)
	s.noteLoss(s.ids[id], at)
	return nil
}

// ReplayMarker implements coordinator.Shard. The transaction topic is never part of a transaction.
func (s *Shard) ReplayMarker(coordinator.Position, bool) {}

// set makes t the state of an id. The timeout is armed here, so that a load arms it too.
func (s *Shard) set(id string, t *txn) {
	e := s.ids[id]
	if e == nil {
		e = &entry{id: id}
		e.deadline.Fire = func(now time.Time) coordinator.Result { return s.timedOut(now, e) }
		s.ids[id] = e
		s.o.Stats.added(t.state, 1)
	} else {
		s.o.Stats.moved(e.state, t.state)
		s.memory.Add(-e.bytes())
	}
	e.txn = t
	s.memory.Add(e.bytes())
	if t.state == Ongoing {
		s.timers.Set(&e.deadline, time.UnixMilli(t.startedMs+int64(t.timeoutMs)))
	} else {
		s.timers.Cancel(&e.deadline)
		e.inherited, e.mayLackRecords = false, false
	}
	if !t.state.decided() {
		e.upcoming = nil
		e.wake()
	}
}

func (s *Shard) remove(id string) {
	e := s.ids[id]
	if e == nil {
		return
	}
	s.timers.Cancel(&e.deadline)
	s.o.Stats.added(e.state, -1)
	s.memory.Add(-e.bytes())
	e.wake()
	delete(s.ids, id)
}

// bytes estimates the memory of an id and its transaction.
func (e *entry) bytes() int64 {
	const entryBytes, partitionBytes = 400, 50
	return int64(entryBytes + len(e.id) + partitionBytes*len(e.partitions))
}
