package replication

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/loop"
)

// fetcher follows one leader for some of the partitions, with one request at a time. All fields but mu belong to its loop.
type fetcher struct {
	m      *Fetchers
	leader int32
	peer   Link
	log    *zap.Logger

	// parts has all partitions. The lists have those that need something, so that an idle one costs nothing in a round.
	parts      map[Key]*followed
	active     []*followed // in the state fetching
	paused     []*followed
	changed    []*followed // the next request has to name these
	unsynced   []*followed // these need a sync before it
	suspecting []*followed // the leader has to check its log for these
	leaving    []*followed // these change lanes after the current response
	trimming   []*trim

	session  session
	lane     lane
	call     logCall
	deadline sharedDeadline
	backoff  time.Duration // after a failure of the whole request
	// changedAt is when partitions were last added or released. unsettled is set if that was within settleTime of the change before.
	changedAt time.Time
	unsettled bool
	// truncated is set if the current response has cut a log.
	truncated bool

	// ctx ends with the loop, and so do the jobs in the queues.
	ctx                 context.Context
	jobs, verifications *loop.WorkQueue[*job]
	trims               *loop.WorkQueue[*trim]

	hint loop.Hint
	stop context.CancelFunc
	done chan struct{} // closed when the loop has ended
	mu   mailbox
}

// linesPerSecond bounds the log lines of one kind: what happens to one partition often happens to thousands.
const linesPerSecond = 5

func newFetcher(m *Fetchers, id fetcherID) *fetcher {
	f := &fetcher{
		m: m, leader: id.leader, peer: m.o.Link(id.leader), parts: map[Key]*followed{}, lane: lane{bulk: id.bulk},
		hint: loop.NewHint(), done: make(chan struct{}),
		log: logging.Limit(m.o.Logger, time.Second, linesPerSecond).With(zap.Int32("leader", id.leader), zap.Uint32("fetcher", id.number)),
	}
	f.ctx, f.stop = context.WithCancel(m.ctx)
	return f
}

// run fetches until ctx ends.
func (f *fetcher) run(ctx context.Context, replaced []chan struct{}) {
	defer close(f.done)
	defer f.peer.Close()
	defer f.endWaits()
	defer f.deadline.stop()
	f.startQueues()
	// After a Resize, the former fetchers may still be appending to the same logs in the same leader epoch (replication.F7). This waits
	// even if ctx has ended, because the fetchers of the next Resize wait only for this one.
	for _, done := range replaced {
		if f.m.loops.Await(f.m.ctx, done) != nil {
			return
		}
	}
	for ctx.Err() == nil {
		// Bring the partitions up to date.
		f.applyChanges()
		f.reportSuspicions(ctx) // mutant: silent-follower
		now := time.Now()
		f.resumeDue(now)
		f.collectTrims()

		// Make durable what the request is going to claim.
		f.syncAppends(ctx)
		f.syncLogStarts()
		f.startTrims()

		if len(f.active) == 0 {
			f.m.failing.End(f)
			f.peer.ReleaseAnswer() // The last response of a catch-up can have megabytes.
			f.m.loops.Sleep(ctx, f.nextWake(now), f.hint)
			continue
		}
		f.fetch(ctx)
	}
}

// nextWake returns how long the loop may wait, for a response or for anything else.
func (f *fetcher) nextWake(now time.Time) time.Duration {
	d := loop.Forever
	if len(f.trimming) > 0 {
		d = trimPoll
	}
	for _, p := range f.paused {
		d = min(d, p.pausedUntil.Sub(now))
	}
	return d
}

// fetch sends one request and handles its response.
func (f *fetcher) fetch(ctx context.Context) {
	resp, interrupted, err := f.send(ctx, f.request())
	r, isFetch := resp.(*kmsg.FetchResponse)
	switch {
	case interrupted: // There are other partitions to fetch. It is unknown whether the session has seen this request.
		f.session.reset(f.active)
	case err != nil:
		f.handleRequestError(ctx, err)
	case !isFetch:
		f.handleRequestError(ctx, errors.New("the answer is not one to a Fetch"))
	case r.ErrorCode == kerr.FetchSessionIDNotFound.Code, r.ErrorCode == kerr.InvalidFetchSessionEpoch.Code:
		// The leader has restarted or needed the room. That is no failure, so a full request follows at once.
		f.session.reset(f.active)
		f.log.Debug("the leader has forgotten the fetch session", zap.Error(kerr.ErrorForCode(r.ErrorCode)))
	case r.ErrorCode != 0:
		f.handleRequestError(ctx, kerr.ErrorForCode(r.ErrorCode))
	default:
		f.session.advance(r.SessionID, f.active)
		f.backoff = 0
		f.m.failing.End(f)
		f.handleResponse(ctx, r)
	}
}

// handleRequestError makes all partitions wait after a request has failed as a whole. A new session begins, because the leader may or may
// not have noted the positions in that request.
func (f *fetcher) handleRequestError(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	f.session.reset(f.active)
	level := zap.DebugLevel
	if f.backoff == 0 {
		level = zap.WarnLevel
	}
	f.backoff = f.m.nextBackoff(f.backoff)
	f.m.failing.Note(f, fmt.Sprintf("requests to broker %d fail: %v", f.leader, err))
	f.log.Log(level, "leader cannot be fetched from; its partitions wait", zap.Int("partitions", len(f.active)), zap.Duration("rest", f.backoff), zap.Error(err))
	f.m.loops.Sleep(ctx, f.backoff, nil)
}
