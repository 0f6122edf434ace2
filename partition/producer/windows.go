package producer

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
)

// AppendWindows appends the producers, in no particular order. Unlike a snapshot it has all batches that each may still repeat, so
// that LoadWindows gives what a replay of the log would. The caller adds a checksum. docs/internals/formats/log-files.md has the format.
func (s *State) AppendWindows(dst []byte) []byte {
	if s.t == nil {
		return dst
	}
	for id, e := range s.t.producers.all {
		dst = e.appendWindow(dst, id)
	}
	return dst
}

func (e *entry) appendWindow(dst []byte, id int64) []byte {
	dst = kbin.AppendInt64(dst, id)
	dst = kbin.AppendInt16(dst, e.epoch)
	dst = kbin.AppendInt32(dst, e.coordinatorEpoch)
	dst = kbin.AppendInt64(dst, e.txnFirst)
	dst = kbin.AppendInt64(dst, e.lastTimestamp)
	dst = kbin.AppendBool(dst, e.partial)
	dst = append(dst, e.used)
	for age := int(e.used) - 1; age >= 0; age-- {
		b := &e.window[(int(e.newest)+windowSize-age)%windowSize]
		dst = kbin.AppendInt64(dst, b.lastOffset)
		dst = kbin.AppendInt64(dst, b.timestamp)
		dst = kbin.AppendInt32(dst, b.lastSequence)
		dst = kbin.AppendInt32(dst, b.delta)
	}
	return dst
}

// LoadWindows replaces the state by a result of AppendWindows. On error the state is empty. As with Load, decided transactions are
// not included.
func (s *State) LoadWindows(b []byte) error {
	s.Reset()
	for r := (kbin.Reader{Src: b}); len(r.Src) > 0; {
		id := r.Int64()
		e := entry{epoch: r.Int16(), coordinatorEpoch: r.Int32(), txnFirst: r.Int64(), lastTimestamp: r.Int64(), partial: r.Bool()}
		for range r.Int8() {
			e.push(lastBatch{lastOffset: r.Int64(), timestamp: r.Int64(), lastSequence: r.Int32(), delta: r.Int32()})
		}
		if !r.Ok() || s.Has(id) {
			s.Reset()
			return fmt.Errorf("%w: producer %d is incomplete or appears twice", ErrCorrupt, id)
		}
		*s.entry(id, e.epoch) = e
		if e.txnFirst >= 0 {
			s.t.open = insert(s.t.open, txn{producerID: id, first: e.txnFirst})
		}
	}
	return nil
}
