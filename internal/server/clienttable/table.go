package clienttable

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kbroker/kbroker/internal/base/clientapi"
)

const (
	// Interval is the time between two calls of Advance.
	Interval = clientapi.MinWindow
	// keptIntervals covers the longest window and the interval in progress.
	keptIntervals = int(clientapi.MaxWindow/Interval) + 1
	// maxClients and maxHosts bound the rows of single clients, and those that sum up the other clients of a user and host.
	maxClients = 10_000
	maxHosts   = 1_000
	// maxWriters and maxTopics do the same for the pairs of a client and a topic, and for the other writers of a topic.
	maxWriters = 10_000
	maxTopics  = 10_000
)

// Table holds the recent activity of a broker's clients. It is safe for concurrent use.
type Table struct {
	// open has a lock of its own, so that a new connection does not wait while the table is read.
	open struct {
		sync.Mutex
		meters map[*Meter]struct{}
	}

	mu             sync.Mutex
	clients, hosts rowSet
	rest           row
	// These count the bytes of records once more, by topic.
	writers, topics rowSet
	unknownTopics   row
	// interval numbers the interval in progress. starts has the beginnings of the kept ones, and ends with that one's.
	interval int64
	starts   []time.Time
}

// New returns a table that counts from now on.
func New(now time.Time) *Table {
	others := clientapi.Identity{Others: true}
	t := &Table{starts: []time.Time{now}, rest: row{id: rowID{Identity: others}}}
	t.open.meters = map[*Meter]struct{}{}
	t.clients = rowSet{map[rowID]*row{}, maxClients, t.othersOf}
	t.hosts = rowSet{map[rowID]*row{}, maxHosts, func(rowID) *row { return &t.rest }}
	t.writers = rowSet{map[rowID]*row{}, maxWriters, func(id rowID) *row { return t.topics.find(rowID{others, id.topic}) }}
	t.topics = rowSet{map[rowID]*row{}, maxTopics, func(rowID) *row { return &t.unknownTopics }}
	return t
}

func (t *Table) othersOf(id rowID) *row {
	return t.hosts.find(rowID{Identity: clientapi.Identity{User: id.User, Host: id.Host, Others: true}})
}

// Open adds the meter of a new connection.
func (t *Table) Open(m *Meter) {
	t.open.Lock()
	defer t.open.Unlock()
	t.open.meters[m] = struct{}{}
}

// Close takes the last counts of a connection. One that has sent nothing, such as a load balancer's check, leaves no row.
func (t *Table) Close(now time.Time, m *Meter) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open.Lock()
	delete(t.open.meters, m)
	t.open.Unlock()
	if last := m.take(); last.used || len(last.written) > 0 {
		t.add(now, &last).add(t.interval, &Counts{}) // The empty sample keeps the row of a client that was idle before it left.
	}
}

// add enters a reading, and returns the row to which its connection belongs.
func (t *Table) add(now time.Time, r *reading) *row {
	identify := func(clientID string) rowID {
		return rowID{Identity: clientapi.Identity{
			User:     clientapi.Shorten(r.sender.User, clientapi.MaxTextBytes),
			ClientID: clientapi.Shorten(clientID, clientapi.MaxTextBytes),
			Host:     r.sender.Host,
		}}
	}
	seen := func(found *row) *row {
		found.lastSeen = now
		found.noteSoftware(seenSoftware{r.sender.Software, now})
		return found
	}
	for _, s := range r.slots {
		if s.counts[Requests] > 0 {
			seen(t.clients.find(identify(s.clientID))).add(t.interval, &s.counts)
		}
	}
	if r.others[Requests] > 0 {
		seen(t.othersOf(identify(""))).add(t.interval, &r.others)
	}
	for _, w := range r.written {
		writer := &t.unknownTopics
		if w.topic != "" {
			writer = t.writers.find(rowID{identify(w.clientID).Identity, w.topic})
		}
		seen(writer).add(t.interval, &Counts{BytesIn: w.bytes})
	}
	return seen(t.clients.find(identify(r.sender.ClientID)))
}

func (t *Table) eachRow(visit func(*row)) {
	for _, r := range t.clients.rows {
		visit(r)
	}
	for _, r := range t.hosts.rows {
		visit(r)
	}
	visit(&t.rest)
}

func (t *Table) eachWriter(visit func(*row)) {
	for _, r := range t.writers.rows {
		visit(r)
	}
	for _, r := range t.topics.rows {
		visit(r)
	}
	visit(&t.unknownTopics)
}

// collect empties all meters, and counts the connections anew.
func (t *Table) collect(now time.Time) {
	t.open.Lock()
	meters := slices.Collect(maps.Keys(t.open.meters))
	t.open.Unlock()
	t.eachRow(func(r *row) { r.connections = 0 })
	for _, m := range meters {
		taken := m.take()
		t.add(now, &taken).connections++
	}
}

// Advance begins the next interval, and forgets what is too old.
func (t *Table) Advance(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.collect(now)
	t.interval++
	t.starts = append(t.starts, now)
	t.starts = t.starts[max(len(t.starts)-keptIntervals, 0):]
	expired := t.interval - int64(keptIntervals)
	expire := func(r *row) {
		r.samples = slices.DeleteFunc(r.samples, func(s sample) bool { return s.interval <= expired })
		if r.isEmpty() {
			for _, set := range [...]*rowSet{&t.clients, &t.hosts, &t.writers, &t.topics} {
				delete(set.rows, r.id)
			}
		}
	}
	t.eachRow(expire)
	t.eachWriter(expire)
}

// List returns all rows in no order. Their rates cover the fewest intervals that include the window.
func (t *Table) List(now time.Time, window time.Duration) clientapi.Clients {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.collect(now)
	from, seconds := t.cover(now, window)
	list := clientapi.Clients{Seconds: seconds}
	t.eachRow(func(r *row) {
		if !r.isEmpty() {
			list.Clients = append(list.Clients, r.rates(from, seconds))
		}
	})
	return list
}

// ListWriters is List for the clients that have sent records to a topic. Their BytesIn has only those records.
func (t *Table) ListWriters(now time.Time, window time.Duration, topic string) clientapi.Clients {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.collect(now)
	from, seconds := t.cover(now, window)
	list := clientapi.Clients{Seconds: seconds, LacksWriters: t.unknownTopics.sum(from)[BytesIn] > 0}
	t.eachWriter(func(r *row) {
		if r.id.topic != topic {
			return
		}
		c := cmp.Or(t.clients.rows[rowID{Identity: r.id.Identity}], r).rates(from, seconds)
		c.BytesIn = r.rates(from, seconds).BytesIn
		list.Clients = append(list.Clients, c)
	})
	return list
}

// cover returns the first of the fewest intervals that include a window, and their length.
func (t *Table) cover(now time.Time, window time.Duration) (from int64, seconds float64) {
	from, start := t.interval, len(t.starts)-1
	for start > 0 && now.Sub(t.starts[start]) < window {
		from--
		start--
	}
	return from, max(now.Sub(t.starts[start]).Seconds(), 1)
}
