package replication

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/internal/base/removal"
)

// outcome is how an answer or a job has ended for one partition. The zero value is a success.
type outcome struct {
	kind outcomeKind
	// err is the cause, if there is one. suspicion is set if a failure is known to need a check of the leader's log.
	err       error
	suspicion *suspicion
}

type outcomeKind uint8

const (
	done              outcomeKind = iota // the answer is copied, or the job is complete
	stale                                // the answer was about another log end, and is ignored
	truncated                            // the log was cut where it has diverged
	outOfRange                           // the log does not meet the leader's
	failed                               // anything that is worth another attempt
	reassigned                           // the replica no longer follows in this leader epoch
	offline                              // the log cannot be used any more
	overcompacted                        // the log has to be truncated, but is compacted beyond that offset
	needsEpochs                          // see epochs.go
	needsStartPoint                      // see tier.go
	noStartPointYet                      // see tier.go
	needsVerification                    // see takeover_gaps.go
)

// failure returns the outcome for an error of the leader, the log or the network. For nil it is done.
func failure(err error) outcome {
	switch {
	case err == nil:
		return outcome{}
	case errors.Is(err, kerr.OffsetMovedToTieredStorage):
		return outcome{kind: needsStartPoint, err: err}
	case errors.Is(err, removal.ErrCompactedBeyond):
		return outcome{kind: overcompacted, err: err}
	}
	return outcome{kind: failed, err: err}
}

// proceed acts on an outcome.
func (f *fetcher) proceed(p *followed, o outcome) {
	switch o.kind {
	case done, stale, truncated: // The next request has the new position.
	case outOfRange: // handleResponse asks for the leader's bounds, for all such partitions at once.
	case failed:
		f.noteSuspicion(p, o)
		f.backOff(p, o.err)
	case reassigned: // Its next assignment is on its way.
		f.setState(p, dropped)
	case offline:
		f.setState(p, dropped)
		p.Replica.FetchFailed(o.err)
	case overcompacted:
		f.setState(p, dropped)
		p.Abilities.Replace(p.LeaderEpoch)
	case needsEpochs:
		f.learnEpochsLater(p)
	case needsStartPoint:
		f.restartLater(p)
	case noStartPointYet: // This is an ordinary wait, so nothing is logged.
		p.backoff = f.m.nextBackoff(p.backoff)
		f.noteFailure(p, o.err)
		f.pause(p, p.backoff)
	case needsVerification:
		f.verifyLater(p, (*verification).begin)
	}
}

// Most failures come from a leader change, which one side learns of first, and end within milliseconds. So the backoff starts short, and a
// failure is a warning only once it has lasted.
const (
	minBackoff  = 20 * time.Millisecond
	warnBackoff = 8 * minBackoff
)

// nextBackoff doubles a backoff, up to replica.fetch.backoff.ms.
func (f *Fetchers) nextBackoff(backoff time.Duration) time.Duration {
	return loop.Backoff(backoff, minBackoff, max(minBackoff, f.o.Config().FetchBackoff))
}

// backOff pauses one partition after a failure (replication.F3). If it stayed in the requests, the leader would answer each of them at
// once with the same error. If the whole fetcher paused, writes to all other partitions would wait.
func (f *fetcher) backOff(p *followed, err error) {
	was := p.backoff
	p.backoff = f.m.nextBackoff(p.backoff)
	level := zap.DebugLevel
	if was < warnBackoff && p.backoff >= warnBackoff {
		level = zap.WarnLevel
	}
	f.log.Log(level, "partition is not fetched for a moment", zap.Stringer("partition", p.Name), zap.Int32("leader_epoch", p.LeaderEpoch),
		zap.Duration("rest", p.backoff), zap.Error(err))
	f.noteFailure(p, err)
	f.pause(p, p.backoff)
}

// pause takes a partition out of the requests for the given time.
func (f *fetcher) pause(p *followed, d time.Duration) {
	p.pausedUntil = time.Now().Add(d)
	f.setState(p, paused)
}

// resumeDue resumes the partitions whose pause has ended, unless a throttle prolongs it.
func (f *fetcher) resumeDue(now time.Time) {
	keep := f.paused[:0]
	for _, p := range f.paused {
		if p.lag == behind && !p.pausedUntil.After(now) {
			p.pausedUntil = now.Add(min(p.Replica.ThrottleDelay(), maxPause))
		}
		switch {
		case p.state == dropped:
		case p.pausedUntil.After(now):
			keep = append(keep, p)
		default:
			f.resume(p)
		}
	}
	clear(f.paused[len(keep):])
	f.paused = keep
}

// resume begins to fetch a partition that is new or was paused. It fetches from the log end, and truncates nothing beforehand: the high
// watermark lags, so a cut to it would remove acknowledged records from a replica that can be elected.
func (f *fetcher) resume(p *followed) {
	switch {
	case !p.readPosition(): // Newer changes are on their way.
		f.setState(p, dropped)
	case p.unverified():
		f.verifyLater(p, (*verification).resume)
	default:
		f.setState(p, fetching)
	}
}
