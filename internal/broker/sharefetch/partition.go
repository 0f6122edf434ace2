package sharefetch

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/broker/sharefetch/inflight"
	"github.com/kbroker/kbroker/internal/coordinator/share/sharestate"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/protocol"
)

// recheckInterval is how long a partition without new records goes without a round. The round finds a reset of its offsets.
const recheckInterval = time.Minute

// errClosed sends a client to the partition's leader. That may be this broker, which then loads the state again.
var errClosed = fmt.Errorf("the share partition has a new leader epoch or was reset: %w", kerr.NotLeaderForPartition)

// sharePartition is one group's view of a partition, for one leader epoch and one initialization of its state.
type sharePartition struct {
	m   *Manager
	key sharestate.Key
	log Log
	// work wakes the loop. roundEnded wakes the requests that wait for it.
	work       loop.Hint
	roundEnded loop.Broadcast

	// Only the loop uses these fields.
	settings   *settings
	stateEpoch int32

	mu sync.Mutex
	// window is nil until the state is loaded.
	window   *inflight.Window
	sessions map[*session]bool
	// wanted is the clock value after which a round must begin. ended and succeeded are those at which the last rounds began.
	wanted, ended, succeeded uint64
	lastRound                time.Time
	// roundErr is the error of the last round.
	roundErr                   error
	writingDeadLetters, closed bool
}

// boundsLocked returns the log's offsets. It closes the partition if the leader epoch is over.
func (p *sharePartition) boundsLocked() (partition.Offsets, error) {
	o, err := p.log.Offsets()
	if err != nil && !p.closed {
		p.closeLocked()
	}
	if p.closed {
		return o, errClosed
	}
	return o, nil
}

func (p *sharePartition) closeLocked() {
	p.closed = true
	p.work.Wake()
	p.roundEnded.Notify()
	p.wakeSessionsLocked()
}

func (p *sharePartition) wakeSessionsLocked() {
	for s := range p.sessions {
		s.changes.anything()
	}
}

// changeLocked runs a change of the window. It wakes the sessions only if they now have something new to acquire.
func (p *sharePartition) changeLocked(rules inflight.Rules, change func()) {
	before, wasOpen := p.window.Next(rules)
	change()
	if next, open := p.window.Next(rules); open && (!wasOpen || next < before) {
		p.wakeSessionsLocked()
	}
}

func (p *sharePartition) isOpen() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, err := p.boundsLocked()
	return err == nil
}

// attach adds a session, unless the partition is closed.
func (p *sharePartition) attach(s *session) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, err := p.boundsLocked(); err != nil {
		return false
	}
	p.sessions[s] = true
	p.requestRoundLocked(p.m.clock.Add(1)) // The group may have been empty and reset.
	return true
}

// detach removes a session and releases its records.
func (p *sharePartition) detach(s *session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if delete(p.sessions, s); p.window != nil && !p.closed {
		p.changeLocked(s.settings.rules, func() { p.window.ReleaseAll(s.settings.rules, s.owner) })
	}
	p.work.Wake()
}

func (p *sharePartition) holds(owner inflight.Owner) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.window != nil && !p.closed && p.window.Holds(owner)
}

// acknowledge changes the window at once. The change is stored once awaitRound(at) has succeeded (sharefetch.H9).
func (p *sharePartition) acknowledge(s *session, acks []inflight.Ack) (at uint64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.window == nil {
		return 0, fmt.Errorf("the member holds no records of the partition in this leader epoch: %w", kerr.InvalidRecordState)
	}
	p.changeLocked(s.settings.rules, func() { err = p.window.Acknowledge(time.Now(), s.settings.rules, s.owner, acks) })
	if at = p.m.clock.Add(1); err == nil {
		p.requestRoundLocked(at)
	}
	return at, err
}

// prepare estimates how many records a fetch can acquire, and starts the round that it needs (sharefetch.H10). It hides errors that pass
// by themselves, because the Java client fails on codes that it does not expect.
func (p *sharePartition) prepare(s *settings, arrival uint64) (records int64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch bounds, closed := p.boundsLocked(); {
	case closed != nil: // closeLocked has woken the session.
	case errors.Is(p.roundErr, kerr.FencedLeaderEpoch):
		err = errClosed
	case kerr.IsRetriable(p.roundErr):
	case p.roundErr != nil:
		err = fmt.Errorf("%s: %w", *protocol.MessageOf(p.roundErr), kerr.UnknownServerError)
	case p.window == nil:
		records = 1
	default:
		if next, ok := p.window.Next(s.rules); ok {
			records = max(s.end(bounds)-next, 0)
		}
	}
	if records > 0 || p.roundErr != nil || time.Since(p.lastRound) > recheckInterval {
		p.requestRoundLocked(arrival)
	}
	return records, err
}

func (p *sharePartition) requestRoundLocked(after uint64) {
	if after > p.wanted {
		p.wanted = after
		p.work.Wake()
	}
}

// awaitRound returns the outcome of a round that began after a clock value. The round must have been requested.
func (p *sharePartition) awaitRound(ctx context.Context, after uint64) error {
	for {
		p.mu.Lock()
		next, succeeded, ended, closed, err := p.roundEnded.Next(), p.succeeded, p.ended, p.closed, p.roundErr
		p.mu.Unlock()
		switch {
		case succeeded > after:
			return nil
		case closed:
			return errClosed
		case ended > after:
			return fmt.Errorf("%s: %w", *protocol.MessageOf(err), kerr.CoordinatorNotAvailable)
		case !p.m.loops.Sleep(ctx, loop.Forever, next):
			return kerr.RequestTimedOut
		}
	}
}
