package replication

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// An idle request waits on the leader for replica.fetch.wait.max.ms, 500 ms by default. A partition that has just got this leader is not
// in it, so its writes would wait that long too. A change therefore interrupts the request in flight.

// An interruption costs the connection and the session, so a request is spared until it has this age. A busy fetcher has its response by
// then. The age grows with the time that a new session would take.
const (
	interruptAge             = 50 * time.Millisecond
	interruptAgePerPartition = 20 * time.Microsecond
)

// While changes follow each other within settleTime, as in a rolling restart, requests wait only unsettledWait. They then return before
// they would be interrupted.
const (
	settleTime    = 500 * time.Millisecond
	unsettledWait = interruptAge / 2
)

// change is a message to a fetcher's loop. With only a key, it releases that partition.
type change struct {
	key Key
	// to follows the partition in a new assignment.
	to *Assignment
	// moved is a partition that comes from another lane, with its state.
	moved *followed
	// returned is a detached partition whose job has ended with result.
	returned *followed
	result   outcome
}

// mailbox is the part of a fetcher that other goroutines use.
type mailbox struct {
	sync.Mutex
	changes []change
	// interrupt cancels the request in flight, which is allowed from interruptAt on. It is nil if there is none.
	interrupt   context.CancelFunc
	interruptAt time.Time
	// interruptPending is set while a goroutine waits for that time.
	interruptPending bool
	answerDue        time.Time
}

// submit queues changes for the loop, and interrupts a request that keeps them waiting.
func (f *fetcher) submit(list []change) {
	f.mu.Lock()
	f.mu.changes = append(f.mu.changes, list...)
	watch := f.mu.interrupt != nil && !f.mu.interruptPending
	f.mu.interruptPending = f.mu.interruptPending || watch
	f.mu.Unlock()
	if watch {
		f.m.loops.Go("interruption", func() {
			wait := f.interrupt()
			for wait > 0 && f.m.loops.Sleep(f.m.ctx, wait, nil) {
				wait = f.interrupt()
			}
		})
	}
	f.hint.Wake()
}

// interrupt ends the request in flight if changes still wait. For a young request it returns how long to wait instead.
func (f *fetcher) interrupt() (wait time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.interrupt != nil && len(f.mu.changes) > 0 {
		wait = time.Until(f.mu.interruptAt)
		if wait > 0 {
			return wait
		}
		f.mu.interrupt()
	}
	f.mu.interruptPending = false
	return 0
}

// send waits for the response to a request, unless a change or the end of the loop interrupts it.
func (f *fetcher) send(ctx context.Context, req *kmsg.FetchRequest) (resp kmsg.Response, interrupted bool, err error) {
	flight, cancel := f.deadline.next(ctx, f.m.o.Config().SocketTimeout)
	now := time.Now()
	f.mu.Lock()
	f.mu.interrupt = cancel
	f.mu.interruptAt = now.Add(interruptAge + time.Duration(len(f.active))*interruptAgePerPartition)
	if len(f.mu.changes) > 0 { // They came while the request was built, and found nothing to interrupt.
		req.MaxWaitMillis = 0
	}
	f.mu.answerDue = now.Add(time.Duration(req.MaxWaitMillis) * time.Millisecond)
	f.mu.Unlock()

	resp, err = f.peer.Do(flight, req)

	f.mu.Lock()
	f.mu.interrupt = nil
	f.mu.Unlock()
	if err != nil {
		interrupted = errors.Is(flight.Err(), context.Canceled)
		cancel()
	}
	return resp, interrupted, err
}

// applyChanges applies the submitted changes.
func (f *fetcher) applyChanges() {
	f.mu.Lock()
	list := f.mu.changes
	f.mu.changes = nil
	f.mu.Unlock()
	if len(list) > 0 {
		f.unsettled = time.Since(f.changedAt) < settleTime
		f.changedAt = time.Now()
	}
	for _, c := range list {
		if c.returned != nil {
			f.reattach(c.returned, c.result)
			continue
		}
		if old := f.parts[c.key]; old != nil {
			f.setState(old, dropped)
		}
		if c.moved != nil {
			f.resume(c.moved)
		}
		if c.to != nil {
			f.resume(&followed{Assignment: c.to})
		}
	}
}
