package clienttable

import (
	"strings"
	"sync"

	"github.com/kbroker/kbroker/internal/base/clientapi"
)

// These are the indexes of Counts.
const (
	BytesIn = iota
	BytesOut
	Requests
	Errors
	ProducerIDs
	countKinds
)

// Counts is what a client has done.
type Counts [countKinds]int64

func (c *Counts) add(more *Counts) {
	for i := range c {
		c[i] += more[i]
	}
}

func (c *Counts) bytes() int64 { return c[BytesIn] + c[BytesOut] }

// Sender is the origin of a request.
type Sender struct {
	User, Host, ClientID string
	Software             clientapi.Software
}

// meterSlots is how many client ids a connection tells apart within an Interval. Clients have one, but a proxy may have several.
const meterSlots = 4

// Meter counts the requests of one connection. The zero value is ready, and it is safe for concurrent use.
type Meter struct {
	mu      sync.Mutex
	reading reading
	// written has the bytes of records by client id and topic. It is emptied in place, so that a busy producer allocates nothing.
	written map[destination]int64
}

// maxDestinations is how many topics a connection tells apart within an Interval. The rest count for the zero destination.
const maxDestinations = 1000

type destination struct{ clientID, topic string }

type written struct {
	destination
	bytes int64
}

// reading is what a meter has counted since it was last emptied.
type reading struct {
	// sender is that of the newest request.
	sender Sender
	// used is set from the connection's first request on.
	used  bool
	slots [meterSlots]slot
	// others has the counts of the client ids that have lost their slots.
	others Counts
	// written is set only by take.
	written []written
}

type slot struct {
	clientID string
	counts   Counts
}

// Identify says whose connection it is, before its first request.
func (m *Meter) Identify(from Sender) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reading.sender = from
}

// Count adds a request (clienttable.T1).
func (m *Meter) Count(from Sender, counts *Counts) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reading.sender, m.reading.used = from, true
	m.reading.slotOf(from.ClientID).counts.add(counts)
}

// CountWrite adds the records that a request has for an existing topic.
func (m *Meter) CountWrite(clientID, topic string, bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.written == nil {
		m.written = map[destination]int64{}
	}
	to := destination{clientID[:min(len(clientID), clientapi.MaxTextBytes+1)], topic} // One more byte shows that the id was cut.
	if _, known := m.written[to]; !known && len(m.written) >= maxDestinations {
		to = destination{}
	} else if len(clientID) > len(to.clientID) {
		to.clientID = strings.Clone(to.clientID)
	}
	m.written[to] += int64(bytes)
}

// slotOf returns the slot of a client id. A new id takes a free slot, or else the one with the fewest bytes.
func (r *reading) slotOf(clientID string) *slot {
	lightest := &r.slots[0]
	for i := range r.slots {
		s := &r.slots[i]
		if s.counts[Requests] == 0 || s.clientID == clientID {
			s.clientID = clientID
			return s
		}
		if s.counts.bytes() < lightest.counts.bytes() {
			lightest = s
		}
	}
	r.others.add(&lightest.counts)
	*lightest = slot{clientID: clientID}
	return lightest
}

// take empties the meter and returns what it had.
func (m *Meter) take() reading {
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := m.reading
	for to, bytes := range m.written {
		taken.written = append(taken.written, written{to, bytes})
	}
	clear(m.written)
	m.reading = reading{sender: taken.sender, used: taken.used}
	return taken
}
