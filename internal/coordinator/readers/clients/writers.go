package clients

import (
	"strings"

	"github.com/kbroker/kbroker/internal/base/reading"
)

// An application that writes its own changelog, as those of Quix Streams and Goka do, keeps the offset of its last write beside its state.
// After a pause it resumes there, although it has never fetched that offset. So a write counts as a position too (C8).
//
// A changelog has one writer at a time. Most other compacted partitions have several, which keep no offsets, and whose positions would
// only fill the metadata. So a partition is left alone for a while once its writers take turns.

// sharedMs is that while.
const sharedMs = 24 * 60 * 60 * 1000

// isOnlyAProducer recognizes the default ids of Java's producer, and those of Kafka Streams and Connect. No consumer has them.
func isOnlyAProducer(id string) bool {
	return strings.HasPrefix(id, "producer-") || strings.HasSuffix(id, "-producer") || strings.HasPrefix(id, "connector-producer-")
}

// FollowsWriter reports whether Wrote has any use for a write of a client. It takes no lock.
func (p *Partition) FollowsWriter(id string, nowMs int64) bool {
	return nowMs >= p.sharedUntilMs.Load() && !isOnlyAProducer(id)
}

// Wrote records that a client has appended records up to w.End. w has no port, since a writer may use any connection.
func (t *Tracker) Wrote(p *Partition, w *Fetch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := w.connection()
	if key != p.lastWriter && !t.takeOver(p, key, w.NowMs) {
		return
	}
	p.lastWriteMs = w.NowMs
	at := p.positions[key]
	if at == nil {
		if at = t.followIfThereIsRoom(p, w); at == nil {
			return
		}
	}
	at.mayFillCopy = true
	at.stop = reading.Stop{From: w.End - 1, To: w.End, End: w.End, AtMs: w.NowMs}
}

// takeOver handles a change of the writer, and reports whether the partition may still be a changelog. A new owner first reads what the
// last one has written. One writer that does not may be an operator who corrects a record.
func (t *Tracker) takeOver(p *Partition, writer Client, nowMs int64) bool {
	switch {
	case p.lastWriteMs == 0 || p.hasReadSince(writer.ID, p.lastWriteMs):
		p.lastWroteUnread = false
	case !p.lastWroteUnread:
		p.lastWroteUnread = true
	default:
		p.sharedUntilMs.Store(nowMs + sharedMs)
		t.forgetWriters(p)
		return false
	}
	p.lastWriter = Client{ID: strings.Clone(writer.ID), Host: writer.Host}
	return true
}

func (p *Partition) hasReadSince(id string, ms int64) bool {
	for c, at := range p.positions {
		if c.ID == id && c.Port != "" && at.stop.AtMs >= ms {
			return true
		}
	}
	return false
}

func (t *Tracker) forgetWriters(p *Partition) {
	p.lastWriter, p.lastWriteMs = Client{}, 0
	for c := range p.positions {
		if c.Port == "" {
			delete(p.positions, c)
			t.positions.count.Add(-1)
		}
	}
}
