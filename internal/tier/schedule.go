package tier

import (
	"errors"
	"fmt"
	"time"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/loop"
	"github.com/kbroker/kbroker/partition"
	"github.com/kbroker/kbroker/partition/seglog"
	"github.com/kbroker/kbroker/partition/segment"
)

const (
	// copyShare is the part of a log that a new replica may have to copy without an upload first.
	copyShare = 100
	// maxCopyWait is how long a new replica waits for that upload. The next one does not start another for copyPause.
	maxCopyWait = 30 * time.Second
	copyPause   = 2 * maxCopyWait
)

// schedule decides when a leader rolls the active segment and starts an upload.
type schedule struct {
	p *Partition
	t *term
	// lastRound is zero before the first round, and activeBase is the base offset of the active segment then.
	lastRound  time.Time
	activeBase int64
	// since is a time before which nothing was written that still needs a roll.
	since time.Time
	// rolled is when the leader last rolled for local retention.
	rolled time.Time
	// pause is the present one while a sealed segment is not committed or synced yet.
	pause time.Duration
}

// upload is a range of offsets that ends at the base of a segment.
type upload struct {
	from, to int64
	// obstacle says why it cannot be uploaded now. brief is set if that should pass in a moment.
	obstacle string
	brief    bool
}

func activeSegment(log *partition.Partition) *segment.Segment {
	segs := log.Segments()
	return segs[len(segs)-1]
}

// nextUpload returns the next range to upload, or why there is none.
func (p *Partition) nextUpload(t *term, l *loaded, now time.Time) (upload, error) {
	log := p.replica.Log()
	o, cfg := log.Offsets(), &log.Config().Tier
	u := upload{from: max(l.End, o.LogStart)}
	var sealed bool
	u.to, sealed = log.NextSegment(u.from)
	switch {
	case u.from >= o.LogEnd:
		u.obstacle = "everything is uploaded"
	case cfg.CopyDisabled:
		u.obstacle = "remote.log.copy.disable is set"
	case !sealed:
		u.obstacle = "the active segment is not full yet; remote.upload.interval.ms limits that wait"
	case u.to > o.HighWatermark:
		u.obstacle, u.brief = "the segment is not replicated yet", true
	case u.to > o.LastStable:
		u.obstacle, u.brief = fmt.Sprintf("a transaction is open at offset %d", o.LastStable), true
	case u.to > log.RecoveryPoint():
		u.obstacle, u.brief = "the segment is not synced yet", true
	}
	p.mu.Lock()
	forced := u.from < t.forceUpTo
	p.mu.Unlock()
	if u.obstacle != "" || forced {
		return u, nil
	}
	due, err := lagIsOver(log, cfg, u, now)
	if !due {
		u.obstacle = "remote.copy.lag.ms and remote.copy.lag.bytes hold the segment back"
	}
	return u, err
}

func lagIsOver(log *partition.Partition, cfg *config.TopicTier, u upload, now time.Time) (bool, error) {
	if uploadsAtOnce(cfg) {
		return true, nil
	}
	if behind, _ := backlog(log, u.to); cfg.CopyLagBytes > 0 && behind >= cfg.CopyLagBytes {
		return true, nil
	}
	if cfg.CopyLag < 0 {
		return false, nil
	}
	newest, err := log.NewestTime(segmentAt(log, u.from))
	if errors.Is(err, seglog.ErrChanged) {
		return false, nil
	}
	return err == nil && now.Sub(newest) >= cfg.CopyLag, err
}

func uploadsAtOnce(cfg *config.TopicTier) bool { return cfg.CopyLag == 0 || cfg.CopyLagBytes == 0 }

// startUpload rolls the active segment if its records must not wait any longer, and starts the next upload.
func (s *schedule) startUpload(l *loaded) error {
	p, t := s.p, s.t
	now := time.Now()
	first := s.lastRound.IsZero()
	rollErr := s.rollIfDue(l, now)
	s.lastRound, s.activeBase = now, activeSegment(p.replica.Log()).Base()
	u, err := p.nextUpload(t, l, now)
	p.mu.Lock()
	if waits := u.brief || u.obstacle == ""; !waits {
		t.stalled = time.Time{}
	} else if t.stalled.IsZero() {
		t.stalled = now
	}
	p.mu.Unlock()
	if u.brief {
		if first { // a recovery syncs nothing by itself
			p.replica.RequestFlush()
		}
		s.pause = loop.Backoff(s.pause, minRetry, max(minRetry, p.m.o.Config().TaskInterval))
		p.m.rounds.AddAt(p, now.Add(s.pause))
		return rollErr
	}
	s.pause = 0
	if u.obstacle == "" {
		s.queueTransfer(now)
	} else {
		p.noteResult(&p.mu.upload, nil, 0) // whatever has failed is no longer needed
	}
	return errors.Join(rollErr, err)
}

// queueTransfer queues the partition for an upload, unless it pauses after a failure.
func (s *schedule) queueTransfer(now time.Time) {
	p := s.p
	p.mu.Lock()
	retryAt := p.mu.upload.retryAt
	p.mu.Unlock()
	if retryAt.After(now) {
		p.m.rounds.AddAt(p, retryAt)
		return
	}
	p.m.transfers.Add(p)
}

// rollIfDue has everything uploaded that local retention, the upload interval or a new replica asks for, and
// the records in whose favor the log was compacted before it was tiered.
func (s *schedule) rollIfDue(l *loaded, now time.Time) error {
	p, t := s.p, s.t
	log := p.replica.Log()
	if log.Config().Tier.CopyDisabled {
		return nil
	}
	expiry, err := p.local.expiry(log)
	base := activeSegment(log).Base()
	p.mu.Lock()
	t.forceUpTo = max(t.forceUpTo, min(expiry, base))
	if l.End >= base || expiry > log.LocalStart() { // Local retention waits for the end of a first upload (refill.go).
		t.forceUpTo = max(t.forceUpTo, min(l.WholeFrom, log.LogEndOffset()))
	}
	forced, failing := t.forceUpTo, p.mu.upload.err != nil
	p.mu.Unlock()
	if failing { // more segments would only make more objects
		return err
	}
	// With a tiny local retention, every round would otherwise make an object.
	expired := expiry > base && now.Sub(s.rolled) >= p.m.o.Config().TaskInterval
	if expired {
		s.rolled = now
	}
	if s.intervalIsOver(max(l.End, forced), now) || expired || forced > base {
		s.since = now
		base, rollErr := p.roll()
		p.force(t, base)
		return errors.Join(err, rollErr)
	}
	return err
}

// intervalIsOver reports whether a record from an offset on has waited for remote.upload.interval.ms. It errs on the
// early side, because appends record no time.
func (s *schedule) intervalIsOver(from int64, now time.Time) bool {
	log := s.p.replica.Log()
	cfg := &log.Config().Tier
	if cfg.UploadInterval < 0 {
		s.since = time.Time{}
		return false
	}
	base := activeSegment(log).Base()
	if uploadsAtOnce(cfg) {
		from = max(from, base)
	}
	waiting := log.LogEndOffset() > max(from, log.LogStartOffset())
	switch {
	case !waiting:
		s.since = now
	case s.since.IsZero() && from >= base: // after an error, it stays zero and the interval is over
		times, _ := log.TailTimes()
		s.since = times.First
	case uploadsAtOnce(cfg) && base != s.activeBase && s.lastRound.After(s.since):
		s.since = s.lastRound
	}
	deadline := s.since.Add(max(cfg.UploadInterval, minRetry))
	if deadline.After(now) {
		s.p.m.rounds.AddAt(s.p, deadline)
		return false
	}
	return true
}

// roll seals the active segment, and returns the base offset of the next one.
func (p *Partition) roll() (base int64, err error) {
	err = p.replica.Change(func(log *partition.Partition) (err error) {
		base, err = log.Roll()
		return err
	})
	p.replica.RequestFlush()
	return base, err
}

func (p *Partition) force(t *term, upTo int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t.forceUpTo = max(t.forceUpTo, upTo)
}

// UploadNow has a leader upload the offsets below upTo as soon as they are stable, whatever remote.copy.lag.* says.
func (p *Partition) UploadNow(upTo int64) {
	if t := p.term.Load(); t != nil {
		p.force(t, min(upTo, p.replica.Log().LogEndOffset()))
		p.Wake()
	}
}

// ReadyForCopy reports whether an empty replica should begin to copy the leader's log now. If much is not uploaded yet,
// the leader uploads it first, so that the replica can skip it. Nobody waits for that while the store fails or hangs.
func (p *Partition) ReadyForCopy(now time.Time) bool {
	t, l, log := p.term.Load(), p.loaded.Load(), p.replica.Log()
	if t == nil || l == nil || l.borrowed || l.End < l.WholeFrom || log.Config().Tier.CopyDisabled { // see SkippableBelow
		return true
	}
	behind, _ := backlog(log, l.End)
	o := log.Offsets()
	uploadFrom := max(l.End, o.LogStart) // Retention may delete the awaited records before they are uploaded.
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.upload.err != nil || p.mu.upkeep.err != nil || !p.m.o.Store.Responsive() {
		return true
	}
	// Below min.insync.replicas, the newest records cannot become stable without the new replica.
	if now.Sub(t.copyAsked) >= copyPause && behind > l.dataBytes/copyShare && o.LastStable > uploadFrom {
		t.copyAsked, t.copyUpTo = now, o.LastStable
		t.forceUpTo = max(t.forceUpTo, o.LastStable)
		p.Wake()
	}
	if uploadFrom >= t.copyUpTo || now.Sub(t.copyAsked) >= maxCopyWait {
		return true
	}
	next, sealed := log.NextSegment(uploadFrom)
	return sealed && next > o.LastStable && now.Sub(t.copyAsked) >= time.Second
}
