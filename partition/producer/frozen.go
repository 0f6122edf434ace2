package producer

import "io"

// writeBytes is about how much Frozen.WriteTo passes to its writer at a time.
const writeBytes = 24 << 10

// Frozen is the producers of a State at one moment. It shares their entries with the State, which copies an entry before it changes it
// again. So a producer that has gone silent, as a leaked one has, costs each Frozen only 16 bytes. It is safe for concurrent use.
type Frozen struct{ producers []frozenEntry }

type frozenEntry struct {
	id int64
	*entry
}

// Freeze returns the producers as they are now, with all batches that each may still repeat. Decided transactions are not included.
func (s *State) Freeze() *Frozen {
	f := &Frozen{make([]frozenEntry, 0, s.Len())}
	if s.t == nil {
		return f
	}
	for id, e := range s.t.producers.all {
		if !e.frozen { // Otherwise another goroutine may be reading it.
			e.frozen = true
		}
		f.producers = append(f.producers, frozenEntry{id, e})
	}
	return f
}

// Restore replaces the state by a result of Freeze.
func (s *State) Restore(f *Frozen) {
	s.Reset()
	for _, p := range f.producers {
		s.table().producers.set(p.id, p.entry)
		if p.txnFirst >= 0 {
			s.t.open = insert(s.t.open, txn{producerID: p.id, first: p.txnFirst})
		}
	}
}

// changeable is find for a caller that is going to change the entry.
func (s *State) changeable(id int64) *entry {
	e := s.find(id)
	if e != nil && e.frozen {
		e = new(*e)
		e.frozen = false
		s.t.producers.set(id, e)
	}
	return e
}

// Len returns the number of producers.
func (f *Frozen) Len() int { return len(f.producers) }

// WriteTo writes the producers in the format that State.LoadWindows reads, without holding all of it in memory.
func (f *Frozen) WriteTo(w io.Writer) (written int64, err error) {
	var buf []byte
	for i, p := range f.producers {
		buf = p.appendWindow(buf, p.id)
		if len(buf) < writeBytes && i < len(f.producers)-1 {
			continue
		}
		n, err := w.Write(buf)
		written += int64(n)
		if err != nil {
			return written, err
		}
		buf = buf[:0]
	}
	return written, nil
}
