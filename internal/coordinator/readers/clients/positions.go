package clients

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/base/reading"
)

// A single Fetch does not show whether a client resumes or browses. So a replica follows the position of each connection, and notes in
// the metadata where it stops. A client that later returns to that place has kept its offset (C7).

const (
	// StopInterval is how often NoteStops wants to be called.
	StopInterval = 5 * time.Second
	// stoppedAfterMs is the silence after which a read counts as ended.
	stoppedAfterMs = 10_000
	// renoteMs is the least time between two notes about one connection, since the consumer of a quiet partition seems to stop after
	// every record. A connection that has been silent for so long is forgotten.
	renoteMs = 3_600_000
	// longReadMs is the duration from which a read counts wherever it began. It may have begun on a broker that has crashed.
	longReadMs = 60_000
	// checkpointMs is how far a client may go back when it resumes after a long read. It can be up to twice that.
	checkpointMs = 300_000
)

// position is how far one connection has read a partition.
type position struct {
	stop    reading.Stop
	beganMs int64
	// mayFillCopy is set if the read began at the log start, continues one that counted, or is long.
	mayFillCopy bool
	// checkpoint is the offset at checkpointAtMs. It becomes stop.From when the next one is taken.
	checkpoint, checkpointAtMs int64
	// noted is the stop that the Outbox got at notedMs.
	noted   reading.Stop
	notedMs int64
}

func (p *position) advance(f *Fetch) {
	switch {
	case f.NowMs-p.beganMs < checkpointMs:
		p.stop.From, p.checkpoint, p.checkpointAtMs = f.Offset, f.Offset, f.NowMs
	case f.NowMs-p.checkpointAtMs >= checkpointMs:
		p.stop.From, p.checkpoint, p.checkpointAtMs = p.checkpoint, f.Offset, f.NowMs
	}
	p.stop.To, p.stop.End, p.stop.AtMs = f.Offset, f.End, f.NowMs
	p.mayFillCopy = p.mayFillCopy || f.NowMs-p.beganMs >= longReadMs
}

// hasNews reports whether the metadata should know more than they do. The reader of an empty partition has nothing to keep.
func (p *position) hasNews() bool {
	return p.mayFillCopy && (p.stop.To != p.noted.To || p.stop.End != p.noted.End)
}

// positions lists the partitions of a broker that have positions.
type positions struct {
	count atomic.Int64
	// checkedMs belongs to the caller of NoteStops.
	checkedMs int64

	mu         sync.Mutex
	partitions []followedPartition
}

type followedPartition struct {
	*Partition
	id model.PartitionID
}

// Served records the position of a Fetch that gets its records. It must follow Judge.
func (t *Tracker) Served(p *Partition, f *Fetch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := p.positions[f.connection()]
	begins := at == nil || f.Offset < at.stop.To
	if at == nil {
		if at = t.followIfThereIsRoom(p, f); at == nil {
			return
		}
	}
	if begins {
		at.beganMs, at.mayFillCopy = f.NowMs, f.Offset <= f.LogStart || p.stoppedAt(f, f.FirstRecord, f.NowMs)
	}
	at.advance(f)
}

// UntrackedMs returns about when this broker last had no room to follow a client, or 0.
func (t *Tracker) UntrackedMs() int64 { return t.Outbox.untrackedMs.Load() }

// connection returns the key of the sender's position.
func (f *Fetch) connection() Client {
	return Client{ID: reading.Client(f.ID, f.Host).Name, Host: f.Host, Port: f.Port}
}

// followIfThereIsRoom returns a new position, or nil.
func (t *Tracker) followIfThereIsRoom(p *Partition, f *Fetch) *position {
	if f.isExempt() {
		return nil
	}
	if len(p.positions) >= maxOfPartition || t.positions.count.Load() >= maxOfBroker {
		if f.NowMs-t.UntrackedMs() >= longReadMs { // Otherwise all those fetches would write to one cache line.
			t.Outbox.untrackedMs.Store(f.NowMs)
		}
		return nil
	}
	return t.follow(p, f)
}

func (t *Tracker) follow(p *Partition, f *Fetch) *position {
	if p.positions == nil {
		p.positions = map[Client]*position{}
		t.positions.mu.Lock()
		t.positions.partitions = append(t.positions.partitions, followedPartition{p, f.Partition})
		t.positions.mu.Unlock()
	}
	key, at := f.connection(), &position{}
	key.ID = strings.Clone(key.ID) // It may be the beginning of a much longer id.
	p.positions[key] = at
	if t.positions.count.Add(1) == 1 {
		t.Outbox.wake()
	}
	return at
}

// isReadingOn reports whether a Fetch belongs to a read on the same connection that may fill a copy.
func (p *Partition) isReadingOn(f *Fetch) bool {
	at := p.positions[f.connection()]
	return at != nil && at.mayFillCopy && f.Offset >= at.stop.To
}

// stoppedAt reports whether a read with the same client id had ended at the offset of a Fetch by a given time, or between that
// offset and firstRecord. The host does not matter, because a container gets a new address when it restarts.
func (p *Partition) stoppedAt(f *Fetch, firstRecord, byMs int64) bool {
	id, name, offset := f.Partition, f.connection().ID, f.Offset
	for c, at := range p.positions {
		if c.ID == name && at.mayFillCopy && at.stop.AtMs <= byMs && at.stop.Covers(offset, firstRecord) {
			return true
		}
	}
	for n := range f.Image.ReaderNotesFrom(reading.Key{PartitionID: id, Reader: reading.Reader{Name: name}}) {
		if n.PartitionID != id || n.Name != name {
			break
		}
		if n.Stop.AtMs <= byMs && n.Stop.Covers(offset, firstRecord) {
			return true
		}
	}
	return false
}

// NoteStops puts the reads that have ended into the Outbox, and forgets old connections. It reports whether any are left. Only one
// goroutine may call it.
func (t *Tracker) NoteStops(nowMs int64) (more bool) {
	all := &t.positions
	if elapsed := nowMs - all.checkedMs; elapsed >= 0 && elapsed < StopInterval.Milliseconds() {
		return all.count.Load() > 0
	}
	all.mu.Lock()
	partitions := all.partitions
	all.partitions, all.checkedMs = nil, nowMs
	all.mu.Unlock()
	var left []followedPartition
	for _, p := range partitions {
		if t.noteStopsOf(p, nowMs) {
			left = append(left, p)
		}
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.partitions = append(left, all.partitions...)
	return len(all.partitions) > 0
}

func (t *Tracker) noteStopsOf(p followedPartition, nowMs int64) (more bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	crowded := len(p.positions) > maxOfPartition/2 || t.positions.count.Load() > maxOfBroker/2
	for c, at := range p.positions {
		silentMs := nowMs - at.stop.AtMs
		if silentMs < stoppedAfterMs {
			continue
		}
		if at.hasNews() && (at.notedMs == 0 || nowMs-at.notedMs >= renoteMs) {
			at.noted, at.notedMs = at.stop, nowMs
			t.Outbox.put(p.noteOf(c), nowMs)
		}
		if !at.hasNews() && (silentMs >= renoteMs || (crowded && silentMs >= longReadMs)) {
			delete(p.positions, c)
			t.positions.count.Add(-1)
		}
	}
	if len(p.positions) == 0 {
		p.positions = nil
	}
	return p.positions != nil
}

func (p followedPartition) noteOf(c Client) reading.Note {
	return reading.Note{Key: reading.Key{PartitionID: p.id, Reader: reading.Client(c.ID, c.Host)}, Stop: p.positions[c].stop}
}

// UnnotedStops returns the positions that NoteStops has not passed on, because their reads may still go on.
func (t *Tracker) UnnotedStops() (notes []reading.Note) {
	t.positions.mu.Lock()
	partitions := slices.Clone(t.positions.partitions)
	t.positions.mu.Unlock()
	for _, p := range partitions {
		p.mu.Lock()
		for c, at := range p.positions {
			if at.hasNews() {
				notes = append(notes, p.noteOf(c))
			}
		}
		p.mu.Unlock()
	}
	return notes
}
