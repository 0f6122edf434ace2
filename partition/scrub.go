package partition

import (
	"context"
	"errors"
	"math"
)

// Damage returns the known damage between log start and log end, in offset order. It takes no lock and does not allocate for a
// healthy log.
func (p *Partition) Damage() []Damage { return nil }

// GapsBelow returns the offset up to which compaction may have left gaps in this log. Above it a gap is damage.
func (p *Partition) GapsBelow() int64 { return math.MaxInt64 }

// LimitGaps makes AppendAsFollower refuse a gap that ends above an offset. Until the first call it accepts every gap.
func (p *Partition) LimitGaps(int64) {}

// Check verifies the batches that hold the offsets from from to to, and returns the damage among them.
func (p *Partition) Check(_, _ int64) ([]Damage, error) { return nil, errors.ErrUnsupported }

// Scrub verifies about maxBytes of the log from the cursor on, and advances the cursor.
func (p *Partition) Scrub(*ScrubCursor, int64) (ScrubResult, error) {
	return ScrubResult{}, errors.ErrUnsupported
}

// ReadVerified returns verified batches for another replica's Repair.
func (p *Partition) ReadVerified(_, _ int64, _ int) (batches []byte, next int64, err error) {
	return nil, 0, errors.ErrUnsupported
}

// Repair replaces one entry of Damage by the batches of another replica.
func (p *Partition) Repair(context.Context, Damage, RepairOptions) error {
	return errors.ErrUnsupported
}
