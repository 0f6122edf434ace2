package schedule

import (
	"math"
	"time"

	"github.com/kbroker/kbroker/cleaner"
	"github.com/kbroker/kbroker/cleaner/coord"
)

// This file has the work on the clean part of a log. None of it depends on a later write, so a marker, or a tombstone that has its
// permit, also leaves a quiet topic, unless it ends the log.

// addDiskWork has the rules that only a Disk follows.
func (p *Plan) addDiskWork(f *Facts) {
	p.addSurveyAndRemoval(f)
	if !f.Unreadable {
		// No timer ends these two waits, only a higher last stable offset.
		if end := f.Cleanable.End; end.Why == cleaner.OpenTransaction || end.Why == cleaner.NotReplicated {
			p.wakeAt(end.Offset + 1)
		}
		if f.Disk.NotListed {
			p.Add(NotListed, f.Now)
		}
		if f.Disk.KeptBits {
			p.Add(KeptBits, f.Now)
		}
	}
	p.addPurge(f, f.Cleanable.From)
}

// addSurveyAndRemoval plans the work that takes the tombstones and markers off a disk.
func (p *Plan) addSurveyAndRemoval(f *Facts) {
	if f.Disk.NotSurveyed {
		p.Add(NotSurveyed, f.Now)
	}
	if at, ok := nextRemoval(&f.Disk.Retained, f.Removal); ok {
		p.Add(DeleteHorizon, at)
	}
	// A pass has run while the clock was in doubt, and has set no horizons. Without another, those tombstones would never become due.
	if f.Disk.Retained.LacksHorizons() && f.Removal.ClockTrusted {
		p.Add(DeleteHorizon, f.Now)
	}
}

// nextRemoval returns the first time at which a pass would remove a tombstone or a marker, if nothing but time changes.
//
// Say that a tombstone at offset 150 has its horizon on Tuesday at 10:00, and that the last replica has compacted past it on Monday at
// 18:00. With a delete.retention.ms of one day, the limit passes 150 on Tuesday at 18:00. No event announces that moment, so this
// function asks coord.Decide about each time at which a limit will take effect.
func nextRemoval(retained *cleaner.Retained, facts coord.Facts) (first time.Time, found bool) {
	more := retained.Tombstones+retained.Markers > 0
	for more {
		if horizon, ok := retained.NextRemoval(coord.Decide(facts).Limits); ok {
			at := later(horizon, time.UnixMilli(facts.NowMs))
			if !found || at.Before(first) {
				first, found = at, true
			}
			if horizon.UnixMilli() <= facts.NowMs { // Later limits cannot make it earlier.
				break
			}
		}
		if facts.Readers == nil {
			break
		}
		facts.NowMs, more = facts.Readers.NextExpiry(facts.NowMs)
	}
	return first, found
}

// awaitNextRecord covers a tombstone or a marker that stays only because it ends the log. Any later record may let it go.
func (p *Plan) awaitNextRecord(f *Facts) {
	if d := f.decision(); f.retains() && f.Cleanable.From > d.LastData {
		nextRecord := d.Last + 1
		p.wakeAt(nextRecord + 1)
	}
}

// retains reports whether the clean part has a tombstone or a marker.
func (f *Facts) retains() bool {
	return f.Disk.Retained.Tombstones+f.Disk.Retained.Markers > 0 || f.Tier.Retains
}

// addPurge removes the deleted values below the log start from the clean part. The other rules bring a pass to the dirty part.
//
// Say that DeleteRecords moves the log start to 50, inside a segment with the offsets 0 to 99. The segment stays, and so do the first 50
// values. Every pass purges them. A log that needs no other pass gets one on request, or max.compaction.lag.ms after the last. So a log
// start that moves every minute causes one rewrite in that lag, and not one every minute.
func (p *Plan) addPurge(f *Facts, cleanUpTo int64) {
	if f.PurgedBelow >= min(f.LogStart, cleanUpTo) {
		return
	}
	h := &f.History
	if f.PurgedBelow < h.Goals.PurgeTo {
		p.Requested = true
		p.Add(RequestedPurge, later(h.rested(), f.Tier.NotBefore))
	}
	if lag := f.Config.MaxCompactionLag; lag < math.MaxInt64 {
		p.Add(DeletedRecords, later(h.LastPass.Add(max(lag, h.PassTook)), f.Tier.NotBefore))
	}
}

// Purges reports whether the copy may have values below its log start.
func (f *Facts) Purges() bool { return f.PurgedBelow < f.LogStart }
