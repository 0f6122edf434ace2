package producer

import (
	"math"
	"slices"
)

// Earlier collects the batches of one producer for Recall. It keeps only those that a window can hold.
type Earlier []Batch

// Add takes the batches in log order. One that begins the sequences anew ends what came before: after a restore, the ID may have
// been another producer's.
func (e *Earlier) Add(b Batch) {
	switch n := len(*e); {
	case n > 0 && b.BaseSequence == 0 && !follows((*e)[n-1].LastSequence(), 0):
		*e = (*e)[:0]
	case n == windowSize:
		*e = slices.Delete(*e, 0, 1)
	}
	*e = append(*e, b)
}

// RecallSome is Recall for a search that has not covered all of the log, so the producer stays partial.
func (s *State) RecallSome(id int64, earlier []Batch) {
	if e := s.changeable(id); e != nil {
		s.Recall(id, earlier)
		e.partial = true
	}
}

// MayRepeat reports whether a batch may be one of those that a partial producer's window lacks.
func (s *State) MayRepeat(b *Batch) bool {
	if _, partial := s.Partial(b.ProducerID); !partial {
		return false
	}
	e := s.find(b.ProducerID)
	oldest := e.oldest()
	behind := addSequence(oldest.lastSequence, -int64(oldest.delta)-int64(b.LastSequence()))
	return b.ProducerEpoch == e.epoch && 0 < behind && behind < math.MaxInt32/2
}

func (e *entry) oldest() lastBatch {
	return e.window[(int(e.newest)+windowSize-int(e.used)+1)%windowSize]
}
