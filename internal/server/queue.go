package server

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/server/api"
)

const (
	// pendingRequests bounds the unanswered requests of a connection. Most clients keep 5 in flight. librdkafka has no limit
	// and is slowed down by the full socket.
	pendingRequests = 256
	// pendingBytes bounds the frames of those requests. A larger request is admitted when it is alone.
	pendingBytes = 32 << 20
	// A producer without idempotence sends all its unanswered requests again if the leader changes, and those that were appended are
	// then stored twice. So a connection with stalledRequests of them reads no more once none has been answered for stallTime. The count
	// alone would make the ordinary load of librdkafka, which sends one request for each partition, several times as costly. The age of
	// the oldest alone would slow it on a disk whose syncs are slow but steady.
	stalledRequests = 5
	stallTime       = 50 * time.Millisecond
)

// pending is a request that is not answered yet, or whose answer is not sent yet.
type pending struct {
	api      *api.API // nil for a version that is refused
	request  api.Request
	frame    frame
	share    *share // nil for a small Produce or Fetch
	size     int
	corr     int32
	tagged   bool // the response header has tagged fields
	received time.Time
	// phases is nil unless the request's time is split. worked is the duration of its work, and 0 until that has ended.
	phases *requestPhases
	worked atomic.Int64
	// intercepted means that reply was set before the request was queued, and the service never sees the request.
	intercepted bool
	// repeatable is set for a Produce whose retry would be stored again.
	repeatable bool
	// direct means that the goroutine that has answered holds the write token. Only that goroutine uses the field.
	direct bool
	// inOutbox is set before the request is answered, if the answer has records.
	inOutbox bool
	// failed is set while the answer is encoded, if it has an error code.
	failed bool

	// Guarded by the queue.
	next     *pending
	answered bool
	reply    api.Reply
}

// overlaps reports whether the next request may be served before this one is answered.
func (p *pending) overlaps() bool { return p.api != nil && p.api.Overlaps }

// queue orders the pending requests of a connection and hands out the write token. It does no I/O.
type queue struct {
	// changed wakes the reader when there is room or its turn has come. It has capacity 1.
	changed chan struct{}
	// startWriter passes the write token on when the head has been answered. It is called under mu, and never after close.
	startWriter func(head *pending)

	mu struct {
		sync.Mutex
		head, tail *pending
		requests   int
		bytes      int
		// repeatable counts those of the requests, and progressed is when the last such answer was sent.
		repeatable int
		progressed time.Time
		// blocking is the request that the next one has to wait for (server.S2).
		blocking *pending
		// writing is set while a goroutine holds the write token. reading is set from push until handled.
		writing, reading bool
		closed           bool
	}
}

func newQueue(startWriter func(*pending)) *queue {
	return &queue{changed: make(chan struct{}, 1), startWriter: startWriter}
}

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// hasRoom reports whether a frame of n bytes may be read.
func (q *queue) hasRoom(n int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.repeatable >= stalledRequests && q.mu.head != nil && min(time.Since(q.mu.head.received), time.Since(q.mu.progressed)) >= stallTime {
		return false
	}
	return q.mu.requests == 0 || q.mu.requests < pendingRequests && q.mu.bytes+n <= pendingBytes
}

// isTurn reports whether the next request may be handled (server.S2).
func (q *queue) isTurn() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.blocking == nil
}

// isHeadAnswered reports whether an answer is ready to be sent.
func (q *queue) isHeadAnswered() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.head != nil && q.mu.head.answered
}

// isWaitingFor reports whether the oldest request is of an API and has no answer yet, while all earlier answers have been sent.
func (q *queue) isWaitingFor(key kmsg.Key) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	p := q.mu.head
	return p != nil && p.api != nil && p.api.Key == int16(key) && !p.answered && !q.mu.writing
}

// isEmpty reports whether every request was answered and sent.
func (q *queue) isEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.requests == 0 && !q.mu.writing
}

// isIdle reports whether the connection is waiting only for its peer, to send a request or to read an answer.
func (q *queue) isIdle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.requests == 0 || q.mu.writing
}

// push appends a request that the reader is about to serve. It fails if the queue is closed.
func (q *queue) push(p *pending) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.closed {
		return false
	}
	if q.mu.tail == nil {
		q.mu.head = p
	} else {
		q.mu.tail.next = p
	}
	q.mu.tail = p
	q.mu.requests++
	q.mu.bytes += p.size
	if p.repeatable {
		q.mu.repeatable++
	}
	if !p.overlaps() {
		q.mu.blocking = p
	}
	q.mu.reading = true
	return true
}

// answer stores a request's answer and starts a writer if needed. It reports false if the queue is closed. The caller must
// then release the reply.
func (q *queue) answer(p *pending, r api.Reply) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.closed {
		return false
	}
	p.answered, p.reply = true, r
	// The reader checks the head itself when it returns from the newest request's handler.
	readerSends := q.mu.reading && q.mu.tail == p
	if q.mu.head == p && !q.mu.writing && !readerSends {
		q.mu.writing = true
		q.startWriter(p)
	}
	return true
}

// handled records that the reader has left the handler. The reader gets the write token if the head is answered.
func (q *queue) handled() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.reading = false
	if q.mu.closed || q.mu.writing || q.mu.head == nil || !q.mu.head.answered {
		return false
	}
	q.mu.writing = true
	return true
}

// pop removes and returns the head if it is answered. The caller must hold the write token.
func (q *queue) pop() *pending {
	q.mu.Lock()
	defer q.mu.Unlock()
	p := q.mu.head
	if p == nil || !p.answered || q.mu.closed {
		return nil
	}
	if q.mu.head = p.next; q.mu.head == nil {
		q.mu.tail = nil
	}
	p.next = nil
	return p
}

// sent frees the room of requests whose answers were written.
func (q *queue) sent(ps []*pending) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range ps {
		q.mu.requests--
		q.mu.bytes -= p.size
		if p.repeatable {
			q.mu.repeatable--
			q.mu.progressed = time.Now()
		}
		if q.mu.blocking == p {
			q.mu.blocking = nil
		}
	}
	wake(q.changed)
}

// releaseToken returns the write token. It fails if the head was answered in the meantime.
func (q *queue) releaseToken() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.mu.closed && q.mu.head != nil && q.mu.head.answered {
		return false
	}
	q.mu.writing = false
	wake(q.changed)
	return true
}

// close ends the queue and returns the requests that will not be sent. The caller owns them.
func (q *queue) close() []*pending {
	q.mu.Lock()
	defer q.mu.Unlock()
	var rest []*pending
	if !q.mu.closed {
		for p := q.mu.head; p != nil; p = p.next {
			rest = append(rest, p)
		}
	}
	q.mu.closed, q.mu.head, q.mu.tail = true, nil, nil
	return rest
}
