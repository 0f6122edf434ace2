package compaction

import (
	"time"

	"github.com/kbroker/kbroker/cleaner/coord"
	"github.com/kbroker/kbroker/internal/tier/manifest"
	"github.com/kbroker/kbroker/internal/tier/rules"
)

// decision says which tombstones and markers may go now. Passes, descriptions and warnings have no other source of limits.
type decision struct {
	// removal is the result of coord.Decide for facts.
	removal  coord.Decision
	facts    coord.Facts
	premises premises
	// permitted is zero in a decision that does not look the permit up.
	permitted permitted
	// progress is how far this replica's disk is compacted.
	progress coord.Progress
	// manifest is nil unless the topic is tiered and one is loaded. tierExpiry is when time alone moves its limits, or zero.
	manifest   *manifest.Manifest
	tierExpiry time.Time
}

// premises are the settings that decide what a pass removes. A pass can take hours, and ends when one of them changes. Otherwise an
// operator who turns compaction off, or raises delete.retention.ms, would still lose records afterwards (compaction.K8).
type premises struct {
	compact bool
	minLag  time.Duration
	delays  rules.Delays
	tier    *tiered
}

func (r *Replica) premises() premises {
	cfg := r.log.Partition().Config()
	keep := time.Duration((&coord.KeepFacts{RetentionMs: cfg.DeleteRetention.Milliseconds()}).KeepMs()) * time.Millisecond
	return premises{
		compact: cfg.CleanupCompact,
		minLag:  cfg.MinCompactionLag,
		delays:  rules.Delays{Grace: r.c.o.Config().Tier.Grace, Retention: cfg.DeleteRetention, Keep: keep},
		tier:    r.tier.Load(),
	}
}

// decide gathers the facts for coord.Decide. Replica.mu must not be held.
func (r *Replica) decide(now time.Time) decision { return r.decideWith(r.permitted(now), now) }

// decideWithoutPermit is for metrics and warnings, which ask only about the replicas and the tier. Looking up the permit takes the log's
// lock, which a hanging disk may hold.
func (r *Replica) decideWithoutPermit(now time.Time) decision { return r.decideWith(permitted{}, now) }

func (r *Replica) decideWith(p permitted, now time.Time) decision {
	d := decision{premises: r.premises(), permitted: p}
	d.facts = coord.Facts{
		Released:     p.below,
		ErasedBelow:  p.requests.ErasedBelow,
		End:          r.log.Partition().LastStableOffset(),
		NowMs:        now.UnixMilli(),
		ClockTrusted: r.c.o.ClockTrusted(now),
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	d.progress = r.mu.machine.Progress()
	d.facts.Replicas = r.mu.machine.Limits()
	d.facts.DataEnd = r.dataEndLocked(d.facts.End)
	if t := d.premises.tier; t != nil {
		t.addFactsLocked(&d, now)
	} else {
		r.noteLimitsLocked(&d)
		d.facts.Readers = r.readerFactsLocked()
	}
	d.removal = coord.Decide(d.facts)
	return d
}

// noteLimitsLocked starts the readers' time for limits that have risen since the last decision.
//
// Say that broker 3 serves k=old from offset 40 to a consumer at 11:59, and compacts at 12:00, so that the limit passes the tombstone at
// 150. Its delete horizon may have passed long ago. If it went at 12:01, the consumer would keep k for ever. So the limit takes effect
// delete.retention.ms after the time that is noted here (R14).
func (r *Replica) noteLimitsLocked(d *decision) {
	if d.facts.ClockTrusted { // The clock is read again, because the limits may have risen since the caller has read it.
		r.mu.machine.NoteTime(time.Now().UnixMilli(), d.premises.delays.Retention.Milliseconds())
	}
}

// readerFactsLocked returns when the limits rose, as this replica has noted it and as a leader has stored it in the metadata.
func (r *Replica) readerFactsLocked() *coord.ReaderFacts {
	f := &coord.ReaderFacts{Seen: r.mu.machine.Rises(), RetentionMs: r.log.Partition().Config().DeleteRetention.Milliseconds()}
	for _, rise := range r.mu.state.Integrity.Value().Rises {
		f.Stored = append(f.Stored, coord.Rise(rise))
	}
	return f
}
