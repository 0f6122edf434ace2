package audit

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/kbroker/kbroker/internal/base/lists"
)

// id stands for a key: 128 bits, so that among billions of keys no two share one.
type id struct{ hi, lo uint64 }

func (a id) compare(b id) int { return cmp.Or(cmp.Compare(a.hi, b.hi), cmp.Compare(a.lo, b.lo)) }

// newest is a replica's latest record for one key. The zero value means that it has none.
type newest struct {
	// next is the record's offset + 1.
	next int64
	// value is a hash, or dead for a tombstone.
	value uint64
}

const dead = 0

func (n newest) offset() int64 { return n.next - 1 }
func (n newest) alive() bool   { return n.next > 0 && n.value != dead }

type row struct {
	id
	newest
}

const (
	rowBytes   = 32
	firstSlots = 1 << 10
	// maxSlots makes a table of 64 MiB: 1.8 million keys of one replica.
	maxSlots = 1 << 21
	// readAhead is the memory for each run on disk while they are merged.
	readAhead = 64 << 10
)

// table holds the newest record of every key of one replica. When it is full its rows are sorted and written to a file as a
// run, and it restarts; a key may thus be in several runs. It is for one goroutine. The zero value is ready; close it.
type table struct {
	// limit is maxSlots unless set; a power of two.
	limit int
	slots []row // open addressing; the hash is the position
	used  int

	file *os.File
	runs []int64 // where each run in the file ends
}

// put notes a record. Rows of the same key replace each other by offset.
func (t *table) put(r row) error {
	if t.used >= len(t.slots)/8*7 {
		if err := t.makeRoom(); err != nil {
			return err
		}
	}
	s := t.slot(r.id)
	if s.next == 0 {
		t.used++
	}
	if r.next > s.next {
		*s = r
	}
	return nil
}

func (t *table) slot(key id) *row {
	mask := uint64(len(t.slots) - 1)
	for i := key.lo & mask; ; i = (i + 1) & mask {
		if s := &t.slots[i]; s.next == 0 || s.id == key {
			return s
		}
	}
}

func (t *table) makeRoom() error {
	if t.limit == 0 {
		t.limit = maxSlots
	}
	if len(t.slots) >= t.limit {
		return t.spill()
	}
	old := t.slots
	t.slots = make([]row, max(firstSlots, 2*len(old)))
	for _, r := range old {
		if r.next > 0 {
			*t.slot(r.id) = r
		}
	}
	return nil
}

// sort moves the rows to the front, in order. The table takes no more rows until it is cleared.
func (t *table) sort() []row {
	rows := slices.DeleteFunc(t.slots, func(r row) bool { return r.next == 0 })
	lists.SortFunc(rows, func(a, b row) int { return a.compare(b.id) })
	return rows
}

func (t *table) spill() error {
	if t.file == nil {
		f, err := os.CreateTemp("", "kbroker-audit-")
		if err != nil {
			return fmt.Errorf("room for keys that memory does not hold: %w; TMPDIR names another directory", err)
		}
		t.file = f
		// The file has no name from now on, so that it goes with the process, however that ends.
		if err := os.Remove(f.Name()); err != nil {
			return err
		}
	}
	w := bufio.NewWriterSize(t.file, 1<<20)
	var b [rowBytes]byte
	rows := t.sort()
	for _, r := range rows {
		binary.LittleEndian.PutUint64(b[0:], r.hi)
		binary.LittleEndian.PutUint64(b[8:], r.lo)
		binary.LittleEndian.PutUint64(b[16:], uint64(r.next))
		binary.LittleEndian.PutUint64(b[24:], r.value)
		if _, err := w.Write(b[:]); err != nil {
			return fmt.Errorf("room for keys that memory does not hold: %w; TMPDIR names another directory", err)
		}
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("room for keys that memory does not hold: %w; TMPDIR names another directory", err)
	}
	t.runs = append(t.runs, t.end()+int64(len(rows))*rowBytes)
	clear(t.slots)
	t.used = 0
	return nil
}

func (t *table) end() int64 {
	if len(t.runs) == 0 {
		return 0
	}
	return t.runs[len(t.runs)-1]
}

func (t *table) close() error {
	if t.file == nil {
		return nil
	}
	return t.file.Close()
}

// run is a sorted sequence of rows, in memory or in a file.
type run struct {
	replica int
	row     row // the present one
	rows    []row
	file    *bufio.Reader
}

// next goes to the next row, or returns io.EOF.
func (r *run) next() error {
	if r.file == nil {
		if len(r.rows) == 0 {
			return io.EOF
		}
		r.row, r.rows = r.rows[0], r.rows[1:]
		return nil
	}
	var b [rowBytes]byte
	if _, err := io.ReadFull(r.file, b[:]); err != nil {
		return err
	}
	r.row = row{id{binary.LittleEndian.Uint64(b[0:]), binary.LittleEndian.Uint64(b[8:])},
		newest{int64(binary.LittleEndian.Uint64(b[16:])), binary.LittleEndian.Uint64(b[24:])}}
	return nil
}

// sorted ends the filling of the table and returns all that it holds.
func (t *table) sorted(replica int) []*run {
	runs := []*run{{replica: replica, rows: t.sort()}}
	from := int64(0)
	for _, end := range t.runs {
		runs = append(runs, &run{replica: replica, file: bufio.NewReaderSize(io.NewSectionReader(t.file, from, end-from), readAhead)})
		from = end
	}
	return runs
}

// heap orders runs by their present rows.
type heap []*run

// fix restores the order after the first run has changed.
func (h heap) fix(i int) {
	for {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(h); child++ {
			if h[child].row.compare(h[least].row.id) < 0 {
				least = child
			}
		}
		if least == i {
			return
		}
		h[i], h[least] = h[least], h[i]
		i = least
	}
}

// merge visits every key once, with each replica's latest record. The slice is reused between calls.
func merge(tables []*table, visit func(id, []newest)) error {
	var h heap
	for i, t := range tables {
		for _, r := range t.sorted(i) {
			switch err := r.next(); {
			case errors.Is(err, io.EOF):
			case err != nil:
				return err
			default:
				h = append(h, r)
			}
		}
	}
	for i := len(h) / 2; i >= 0; i-- {
		h.fix(i)
	}
	states := make([]newest, len(tables))
	for len(h) > 0 {
		key := h[0].row.id
		clear(states)
		for len(h) > 0 && h[0].row.id == key {
			r := h[0]
			if s := &states[r.replica]; r.row.next > s.next {
				*s = r.row.newest
			}
			switch err := r.next(); {
			case errors.Is(err, io.EOF):
				h[0] = h[len(h)-1]
				h = h[:len(h)-1]
			case err != nil:
				return fmt.Errorf("keys that were written to a temporary file: %w", err)
			}
			h.fix(0)
		}
		visit(key, states)
	}
	return nil
}
