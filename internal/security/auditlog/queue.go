package auditlog

import (
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	// maxQueuedBytes bounds the lines that wait for the disk. Half of it holds the lines of the largest CreateTopics.
	maxQueuedBytes = 32 << 20
	// maxSources bounds the sources that are told apart. Further ones share one for each kind of event.
	maxSources = 10_000
	// burstSeconds is how many seconds' worth of lines a source may write at once.
	burstSeconds = 10
)

// dropReason is why an event is not written. It indexes dropReasons.
type dropReason int

const (
	overRateLimit dropReason = iota
	queueFull
)

var dropReasons = [...]string{overRateLimit: "rate_limit", queueFull: "queue_full"}

type sourceKey struct {
	kind Kind
	// failed keeps a principal's failures from using up the limit of its successes.
	failed          bool
	principal, host string
}

// source is guarded by the queue.
type source struct {
	limiter *rate.Limiter
	queued  int // bytes
	dropped [len(dropReasons)]int
}

type entry struct {
	line []byte
	from *source
}

// queue decides which lines are kept, and holds them until they are written. It is safe for concurrent use.
type queue struct {
	perSecond int // 0 is no limit

	mu      sync.Mutex
	sources map[sourceKey]*source
	entries []entry
	bytes   int
	written uint64
	dropped [len(dropReasons)]uint64
	// lastFull is when a line last found no room.
	lastFull time.Time
}

func (q *queue) sourceLocked(key sourceKey) *source {
	if q.sources[key] == nil && len(q.sources) >= maxSources {
		key.principal, key.host = "", "others"
	}
	s := q.sources[key]
	if s == nil {
		s = &source{limiter: rate.NewLimiter(rate.Limit(q.perSecond), burstSeconds*q.perSecond)}
		q.sources[key] = s
	}
	return s
}

// allow applies the rate limit.
func (q *queue) allow(key sourceKey, now time.Time) bool {
	if q.perSecond == 0 {
		return true
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.sourceLocked(key)
	if s.limiter.AllowN(now, 1) {
		return true
	}
	s.dropped[overRateLimit]++
	q.dropped[overRateLimit]++
	return false
}

// push keeps a line unless its source would then hold more than is free (auditlog.AU2).
func (q *queue) push(key sourceKey, line []byte, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.sourceLocked(key)
	if s.queued+len(line) > maxQueuedBytes-q.bytes-len(line) {
		s.dropped[queueFull]++
		q.dropped[queueFull]++
		q.lastFull = now
		return
	}
	q.appendLocked(s, line)
}

func (q *queue) appendLocked(s *source, line []byte) {
	q.entries = append(q.entries, entry{line, s})
	s.queued += len(line)
	q.bytes += len(line)
}

// head returns the oldest lines, about limit bytes of them. They stay in the queue.
func (q *queue) head(limit int) (lines [][]byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, e := range q.entries {
		if limit -= len(e.line); limit < 0 && len(lines) > 0 {
			break
		}
		lines = append(lines, e.line)
	}
	return lines
}

// advance removes the bytes that were written. The rest of a line that was written in part stays at the head.
func (q *queue) advance(written int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for written > 0 {
		e := &q.entries[0]
		n := min(written, len(e.line))
		written, e.line = written-n, e.line[n:]
		e.from.queued -= n
		q.bytes -= n
		if len(e.line) == 0 {
			*e = entry{}
			q.entries = q.entries[1:]
			q.written++
		}
	}
}

// sweep queues a line for each source that has lost events (auditlog.AU4), and forgets idle sources. It reports whether any are
// left. The writer must not call it while it cannot write, or these lines would pile up.
func (q *queue) sweep(now time.Time, node int32) (busy bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for key, s := range q.sources {
		for reason, count := range s.dropped {
			if count == 0 {
				continue
			}
			l := newLine(now, node, "dropped")
			l.Principal, l.Host, l.Reason = key.principal, key.host, dropReasons[reason]
			l.Details = marshal(Details{"event": kindNames[key.kind], "failed": key.failed, "lines": count})
			q.appendLocked(s, marshal(l))
			s.dropped[reason] = 0
		}
		if s.queued == 0 && s.limiter.TokensAt(now) >= float64(s.limiter.Burst()) {
			delete(q.sources, key)
		}
	}
	return len(q.sources) > 0
}
