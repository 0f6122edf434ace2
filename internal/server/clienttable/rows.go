package clienttable

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kbroker/kbroker/internal/base/clientapi"
	"github.com/kbroker/kbroker/internal/base/lists"
)

// These constants bound the software of a row. It has several if programs on one host share a client id, or after an upgrade.
const (
	maxSoftware      = 3
	maxSoftwareBytes = 64
)

// rowID names a row. Only the rows of writers have a topic.
type rowID struct {
	clientapi.Identity
	topic string
}

// row is the recent activity of one identity.
type row struct {
	id          rowID
	software    []seenSoftware // the most recently seen is last
	connections int            // as of the last time that all meters were read
	lastSeen    time.Time
	samples     []sample // at most one for each interval
}

type seenSoftware struct {
	clientapi.Software
	at time.Time
}

// sample has the counts of one interval.
type sample struct {
	interval int64
	counts   Counts
}

func (r *row) add(interval int64, counts *Counts) {
	for i := range r.samples {
		if r.samples[i].interval == interval {
			r.samples[i].counts.add(counts)
			return
		}
	}
	r.samples = append(r.samples, sample{interval, *counts})
}

// sum adds the counts from an interval on.
func (r *row) sum(from int64) (total Counts) {
	for i := range r.samples {
		if r.samples[i].interval >= from {
			total.add(&r.samples[i].counts)
		}
	}
	return total
}

// rates averages the counts from an interval on.
func (r *row) rates(from int64, seconds float64) clientapi.Client {
	counts := r.sum(from)
	rate := func(kind int) float64 { return float64(counts[kind]) / seconds }
	c := clientapi.Client{
		Identity: r.id.Identity, Connections: r.connections, LastSeen: r.lastSeen.UTC(),
		BytesIn: rate(BytesIn), BytesOut: rate(BytesOut), Requests: rate(Requests), Errors: rate(Errors), ProducerIDs: rate(ProducerIDs),
	}
	for _, s := range r.software {
		c.Software = append(c.Software, s.Software)
	}
	return c
}

func (r *row) isEmpty() bool { return r.connections == 0 && len(r.samples) == 0 }

// noteSoftware forgets old software only when it sees some, because a client need not report it on each of its connections.
func (r *row) noteSoftware(seen seenSoftware) {
	if seen.Name == "" {
		return
	}
	seen.Name = clientapi.Shorten(seen.Name, maxSoftwareBytes)
	seen.Version = clientapi.Shorten(seen.Version, maxSoftwareBytes)
	r.software = slices.DeleteFunc(r.software, func(old seenSoftware) bool {
		return old.Software == seen.Software || seen.at.Sub(old.at) > clientapi.MaxWindow
	})
	if len(r.software) == maxSoftware {
		r.software = slices.Delete(r.software, 0, 1)
	}
	r.software = append(r.software, seen)
}

// absorb adds a row that is being removed (clienttable.T4).
func (r *row) absorb(other *row) {
	r.connections += other.connections
	if other.lastSeen.After(r.lastSeen) {
		r.lastSeen = other.lastSeen
	}
	for _, s := range other.software {
		r.noteSoftware(s)
	}
	for _, s := range other.samples {
		r.add(s.interval, &s.counts)
	}
}

// rowSet is a bounded set of rows.
type rowSet struct {
	rows  map[rowID]*row
	limit int
	// overflow returns the row, outside this set, that takes the counts of a removed one.
	overflow func(rowID) *row
}

// find returns the row of an identity, and creates it if necessary. The row is valid until the next call.
func (s *rowSet) find(id rowID) *row {
	if r := s.rows[id]; r != nil {
		return r
	}
	if len(s.rows) >= s.limit {
		s.makeRoom()
	}
	id.User = strings.Clone(id.User) // The name may be a part of a large token.
	r := &row{id: id}
	s.rows[id] = r
	return r
}

// makeRoom removes a quarter of the rows, so that the sorting is rare. Bytes cannot be weighed against errors, so the rows are ranked
// by each of the six measures, and a row's best rank counts. Of 10,000 rows, the first 1,250 by each measure always stay (clienttable.T3).
func (s *rowSet) makeRoom() {
	type ranked struct {
		*row
		measures [countKinds + 1]int64
		bestRank int
	}
	all := make([]*ranked, 0, len(s.rows))
	for _, r := range s.rows {
		entry, counts := &ranked{row: r, bestRank: len(s.rows)}, r.sum(0)
		copy(entry.measures[:], counts[:])
		entry.measures[countKinds] = int64(r.connections)
		all = append(all, entry)
	}
	for measure := range countKinds + 1 {
		lists.SortFunc(all, func(a, b *ranked) int { return cmp.Compare(b.measures[measure], a.measures[measure]) })
		for rank, entry := range all {
			if entry.measures[measure] > 0 {
				entry.bestRank = min(entry.bestRank, rank)
			}
		}
	}
	lists.SortFunc(all, func(a, b *ranked) int { return cmp.Compare(a.bestRank, b.bestRank) })
	for _, entry := range all[s.limit*3/4:] {
		delete(s.rows, entry.id)
		s.overflow(entry.id).absorb(entry.row)
	}
}
