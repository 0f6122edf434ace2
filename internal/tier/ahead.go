package tier

import (
	"errors"
	"fmt"
)

var errNotCompared = errors.New("the leader has not compared its log with the tier yet, or has found it behind; if that lasts, see kbroker health")

// MayBeAhead returns why the tier may have records that the leader's log lacks, or nil. Disks from a backup look like a restart, so
// only the store can rule that out. A copy is not meant to have what its original has written since.
func (p *Partition) MayBeAhead() error {
	switch t := p.term.Load(); {
	case t == nil || p.borrows():
		return nil
	case t.inConflict.Load() || p.verifiedConflict() != nil:
		return p.withChoice(ErrConflict)
	case t.behind.Load() || !p.isNew(t.epoch) && (!p.compared.Load() || !p.listed.Load()):
		return errNotCompared
	}
	return nil
}

// withChoice adds the remedy to an ErrConflict.
func (p *Partition) withChoice(conflict error) error {
	return fmt.Errorf("%w. Choose with kbroker tier take-over %s --keep log or --keep tier; the other records are set aside", conflict, p.name.Topic)
}
