package logstore

import (
	"errors"
	"fmt"

	"github.com/kbroker/kbroker/partition"
)

// reportDamage tells the owner about holes in the log.
func (l *Log) reportDamage() {
	at := l.at.Load() // nil while the log is opened; Activate reports what that has found
	if at != nil && at.partition != nil && len(at.partition.Damage()) > 0 && l.s.o.Damaged != nil {
		l.s.o.Damaged(l.owner)
	}
}

// BeginRepair is BeginRewrite for a repair. It also succeeds during a move, once that waits for the repair. The copy stays valid,
// because a repair removes no tombstone that the copy still needs.
func (l *Log) BeginRepair() bool {
	l.s.moves.mu.Lock()
	defer l.s.moves.mu.Unlock()
	return (l.moves.Load() == 0 || l.moveWaits.Load()) && !l.rewriting.Swap(true)
}

// SyncCompactedOffset makes the result of CompactedOffset durable. The caller must not hold the lock of Owner.SwapLog.
func (l *Log) SyncCompactedOffset() error {
	d := l.dir()
	if d.savedCompactedOffset(l.name) <= l.CompactedOffset() && !l.Partition().Config().CleanupCompact {
		return nil
	}
	d.checkpoints[compacted].dirty.Store(true)
	if err := l.s.save(d, compacted); err != nil {
		return fmt.Errorf("the progress of compaction cannot be saved in %s: %w", d.Path(), err)
	}
	return nil
}

// mustWait reports whether a move has to pause for a rewrite, or for the repair of its original.
func (m *dirMove) mustWait() bool {
	l := m.log
	l.s.moves.mu.Lock()
	defer l.s.moves.mu.Unlock()
	wait := l.rewriting.Load() || len(l.Partition().Damage()) > 0
	l.moveWaits.Store(wait)
	return wait
}

// metDamage reports whether a step has failed at damage in the original. The copy verifies what it is given, so it may be the first
// to notice.
func (m *dirMove) metDamage(err error) bool {
	from := m.log.Partition()
	if refused := (*partition.RefusedError)(nil); errors.As(err, &refused) {
		_, checkErr := from.Check(refused.Offset, refused.End)
		m.log.HandleError(checkErr)
	}
	return err != nil && len(from.Damage()) > 0
}
